#!/usr/bin/env bash
# roots.sh does the set-up of the lab and the tests, and boots a center, in two other root file systems: Debian 13, and the same
# without a package manager. Neither has gcc. A user with sudo runs make, and starts with an empty cache.
set -euo pipefail
cd "$(dirname "$0")/../.."
user=4242

# enter ROOT runs in a mount namespace of its own. pivot_root, unlike chroot, lets runc and nsenter work.
enter() {
	local root=$1 directory
	mount --bind "$root" "$root"
	for directory in proc sys dev; do mount --rbind "/$directory" "$root/$directory"; done
	mount --bind /run "$root/run"
	mount -o bind,ro "$(go env GOROOT)" "$root/usr/local/go"
	mount -o bind,ro "$(go env GOMODCACHE)" "$root/home/user/modules"
	cd "$root"
	pivot_root . mnt
	/usr/bin/umount -l /mnt
	cd /home/user/tripod
	# shellcheck disable=SC2016 # expanded in the other root
	exec /usr/bin/setpriv --reuid $user --regid $user --clear-groups /usr/bin/env -i HOME=/home/user PATH=/usr/bin:/usr/local/go/bin \
		GOMODCACHE=/home/user/modules GOPROXY=off DEBIAN_MIRROR="$2" bash -euxc '
		make toolbox
		ls failover/guard/postgresql/module/built/tripod_commits-15-*.so
		make toolbox prometheus SETS=tests
		test/host/as-root.sh bin/toolbox run tests bin/promtool check rules deploy/hub/alerts.yaml
		make --dry-run test >test-commands
		if grep -E "apt-get|dpkg" test-commands; then exit 1; fi
		trap "bin/multikind --name roots down" EXIT
		bin/multikind --name roots up --centers north-1 --hub=false
		eval "$(bin/multikind --name roots env)"
		bin/kubernode kubectl -n kube-system rollout status deployment/coredns
		bin/multikind --name roots fault power-off north-1
		bin/multikind --name roots down
		trap - EXIT
		make clean
		test ! -e ~/.cache/tripod -a ! -e /var/lib/tripod-lab
		test -z "$(find ~ -path "$GOMODCACHE" -prune -o -user root -print -quit)"'
}

if [ "${1:-}" = enter ]; then enter "$2" "$3"; fi

work=$(mktemp -d -p /var/tmp tripod-roots.XXXXXX)
trap 'rm -rf --one-file-system "$work"' EXIT
root=$work/root mirror=$(bin/toolbox mirror)

install_system() {
	bin/toolbox unpack debian-13 amd64 "$root"
	mkdir -p "$root"/{usr/local/go,mnt,etc/ssl/certs,etc/apt,home/user/{modules,tripod}}
	cp -L /etc/{hosts,resolv.conf} "$root/etc"
	cat /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt >"$root/etc/ssl/certs/ca-certificates.crt" 2>/dev/null || true
	printf 'root:x:0:0::/root:/bin/bash\nuser:x:%s:%s::/home/user:/bin/bash\n' $user $user >"$root/etc/passwd"
	printf 'root:x:0:\nuser:x:%s:\n' $user >"$root/etc/group"
	printf 'Defaults !fqdn, secure_path=/usr/sbin:/usr/bin\nuser ALL=(ALL) NOPASSWD: ALL\n' >"$root/etc/sudoers"
	printf '%s required pam_permit.so\n' auth account session >"$root/etc/pam.d/sudo"
	rm -f "$root/etc/pam.d/other"
	chmod u+s "$root/usr/bin/sudo"
	ln -s mawk "$root/usr/bin/awk"
}

# The programs are copied, because compiling them does not depend on the distribution.
install_checkout() {
	git ls-files -z --cached --others --exclude-standard | tar --null --ignore-failed-read -T - -c | tar -x -C "$root/home/user/tripod"
	install -D -t "$root/home/user/tripod/bin" bin/{multikind,kubernode,pause,coredns,ledger-api}
	chown -R $user:$user "$root/home/user"
}

install_system
echo "== Debian 13, with the mirror that its apt names"
echo "deb $mirror trixie main" >"$root/etc/apt/sources.list"
install_checkout
unshare --mount "$0" enter "$root" ''

echo "== no package manager"
rm -rf "$root"/usr/bin/{apt,dpkg}* "$root"/home/user/tripod/failover/guard/postgresql/module/built/*.so
install_checkout
unshare --mount "$0" enter "$root" "$mirror"
echo "PASS: both roots"
