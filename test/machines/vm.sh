#!/usr/bin/env bash
# vm.sh PACKAGE boots Debian 12's kernel and systemd in QEMU, without a network, and runs guest.sh there.
# `make test-machines` calls it in the toolbox. The default is software emulation, because a nested
# host may offer a /dev/kvm on which this kernel does not boot. ACCEL=kvm also plays the whole demo.
# LAB_TESTS=REGEXP selects among the tests of the faults.
set -euo pipefail
cd "$(dirname "$0")/../.."
work=$(mktemp -d -p /var/tmp tripod-vm.XXXXXX)
trap 'rm -rf "$work"' EXIT
root=$work/root accel=${ACCEL:-tcg}

install_system() {
	bin/toolbox unpack guest amd64 "$root"
	cp /etc/{passwd,group,nsswitch.conf} "$root/etc"
	touch "$root/etc/machine-id" "$root/var/lib/dpkg/status"
	echo '127.0.0.1 localhost' >"$root/etc/hosts"
	ln -s mawk "$root/usr/bin/awk"
	ln -s iptables-nft "$root/usr/sbin/iptables"
	ldconfig -r "$root"
	chroot "$root" depmod "$(ls "$root/usr/lib/modules")"
	install -D -m 644 test/machines/guest.service "$root/etc/systemd/system/guest.service"
	install -d "$root/etc/systemd/system/multi-user.target.wants"
	ln -s ../guest.service "$root/etc/systemd/system/multi-user.target.wants"
}

# The guest has no network and is slow, so it gets the toolbox, and images that were built here.
install_tripod() {
	install -D -t "$root/tripod/bin" bin/{multikind,kubernode,pause,coredns,ledger-api,lab.test,cgroup.test}
	[ "$accel" = tcg ] || install -t "$root/tripod/bin" bin/{register,tripod*}
	"$root/tripod/bin/multikind" --state "$root/tripod/state" images
	install -D -t "$root/tripod" test/machines/guest.sh
	install -d "$root/tripod/test/multikind/lab" "$root/root/.cache/tripod"
	cp -r docs "$root/tripod" # The lab's tests compare its settings with the manual.
	cp "$1" "$root/tripod/tripod.deb"
	cp -a "$TRIPOD_CACHE"/toolbox-* "$root/root/.cache/tripod"
}

# The root file system is a partition, as on most machines.
make_disk() {
	truncate -s 21G "$work/disk"
	echo 'start=2048' | sfdisk --quiet "$work/disk"
	mke2fs -q -t ext4 -E offset=1048576,nodiscard -d "$root" "$work/disk" 20G
}

install_system
install_tripod "$1"
make_disk
echo "booting with the accelerator $accel"
# The kernel has NVMe and ext4 built in, so it needs no initrd.
timeout --foreground "${TIMEOUT:-90m}" qemu-system-x86_64 -accel "$accel" -cpu "$([ "$accel" = kvm ] && echo host || echo Westmere)" -smp "$(nproc)" -m 8G -nodefaults -display none -serial stdio \
	-drive "file=$work/disk,format=raw,if=none,id=disk,cache=unsafe" -device nvme,serial=1,drive=disk -kernel "$root"/boot/vmlinuz-* \
	-append "root=/dev/nvme0n1p1 rw console=ttyS0 quiet mitigations=off init=/lib/systemd/systemd systemd.mask=serial-getty@ttyS0.service ACCEL=$accel LAB_TESTS=${LAB_TESTS:-Test}" \
	</dev/null | tee "$work/console"
grep -q '^PASS: the virtual machine' "$work/console"
