#!/usr/bin/env bash
# guest.sh runs in the virtual machine of vm.sh at each boot. The first boot tests the lab and
# installs the hub's package. In the second, the hub's address comes late.
set -Eeuo pipefail
trap 'echo "FAIL: line $LINENO: $BASH_COMMAND"; diagnose; systemctl poweroff' ERR
cd /tripod
address=192.0.2.10

diagnose() {
	tail -n 8 /var/lib/tripod-lab/*/*/logs/*.log 2>/dev/null | cut -c 1-300 || true
	journalctl --no-pager -n 15 -u tripod-hub || true
}

step() { echo "== $1 (${SECONDS}s)"; }

await() {
	local deadline=$((SECONDS + 600))
	until "$@" >/dev/null 2>&1; do
		((SECONDS < deadline))
		sleep 1
	done
}

# host_state prints what a lab may change while it runs.
host_state() {
	sysctl fs.inotify vm.overcommit_memory vm.panic_on_oom kernel.panic kernel.panic_on_oops kernel.keys net.ipv4.ip_forward
	cat /sys/fs/cgroup/cgroup.subtree_control
	find / /sys/fs/cgroup /sys/class/net /run /var/lib /etc /opt /usr/bin -maxdepth 1 2>/dev/null | sort || true
	iptables -S
}

test_lab() {
	step "$(uname -r), $(systemctl --version | head -n 1), Docker's firewall rules"
	[ "$(stat -f -c %T /sys/fs/cgroup)" = cgroup2fs ]
	modprobe br_netfilter
	sysctl -q net.ipv4.ip_forward=1
	iptables -P FORWARD DROP
	dmesg --console-off # failed volumes fill the console
	host_state >/tmp/before
	step "every fault, on nodes without Kubernetes"
	bin/cgroup.test
	(cd test/multikind/lab && /tripod/bin/lab.test -test.timeout 30m -test.run "$LAB_TESTS")
	mkdir -p /var/lib/tripod-lab/cache
	mv state/cache/{*.tar,containerd} /var/lib/tripod-lab/cache
	if [ "$ACCEL" = kvm ]; then
		step "the demo"
		bin/multikind demo
	else
		step "one center with Kubernetes, because emulation is too slow for three"
		bin/multikind up --centers north-1 --hub=false
	fi
	step "a power loss after systemd has reloaded"
	systemctl daemon-reload
	grep -rqs . /sys/fs/cgroup/tripod-lab-default/north-1/kubepods --include cgroup.procs
	bin/multikind fault power-off north-1
	[ ! -e /sys/fs/cgroup/tripod-lab-default/north-1 ]
	bin/multikind fault power-on north-1
	step "down leaves nothing"
	bin/multikind down --purge
	host_state | diff /tmp/before -
}

add_address() { ip link add late type dummy && ip address add $address/32 dev late && ip link set late up; }
kubectl() { bin/kubernode kubectl --kubeconfig /var/lib/tripod/admin.kubeconfig "$@"; }
restarted_often() { (($(systemctl show -P NRestarts tripod-hub) > 5)) || systemctl -q is-failed tripod-hub; }

install_hub() {
	step "the hub's package"
	dpkg -i tripod.deb
	mkdir -p /etc/tripod
	head -c 32 /dev/urandom | base64 >/etc/tripod/hub-token
	cat >/etc/tripod/hub.yaml <<-END
		name: hub-north-1
		dataDir: /var/lib/tripod
		bootstrap: true
		hubTokenFile: /etc/tripod/hub-token
		members: [{name: hub-north-1, address: $address, center: north-1, region: north}]
	END
	add_address
	systemctl enable --now tripod-hub
	await kubectl create namespace kept
}

test_late_address() {
	step "after a reboot, the hub's address comes after more starts than systemd allows by default"
	[ "$(systemctl show -P StartLimitIntervalUSec tripod-hub)" = 0 ]
	await restarted_often
	add_address
	await kubectl get namespace kept
	dpkg -P tripod
	[ "$(systemctl show -P ActiveState tripod-hub)" = inactive ]
}

if [ ! -e /etc/tripod/hub.yaml ]; then
	test_lab
	install_hub
	systemctl reboot
else
	test_late_address
	echo "PASS: the virtual machine"
	systemctl poweroff
fi
