#!/usr/bin/env bash
# check.sh demo|test lists everything that this machine lacks for the lab, and how to get it.
# It changes nothing. Its own tests set HOST_ROOT to a directory with the files of another machine.
set -u
export LC_ALL=C
goal=${1:-demo} host=${HOST_ROOT:-}
source=$(cd "$(dirname "$0")/../.." && pwd)
state=/var/lib/tripod-lab
problems=0

problem() {
	printf -- '- %s\n  %s\n' "$1" "$2" >&2
	problems=$((problems + 1))
}

check_go() {
	local needed found
	needed=$(awk '$1 == "go" {print $2}' "$source/go.mod")
	# Outside of the module, so that Go does not start to download a toolchain.
	found=$(cd / && "${GO:-go}" env GOVERSION 2>/dev/null)
	found=${found#go}
	if [ -z "$found" ]; then
		problem "Go is not on the PATH." "Install Go $needed or newer."
	elif ! printf '%s\n' "$needed" "$found" | sort -C -V && [ "$(cd / && "${GO:-go}" env GOTOOLCHAIN)" = local ]; then
		problem "Go is $found, and Tripod needs $needed." "Install a newer Go, or set GOTOOLCHAIN=auto."
	fi
}

check_privileges() {
	local capabilities
	if [ "$(id -u)" != 0 ] && ! command -v sudo >/dev/null; then
		problem "The lab needs root, and sudo is not installed." "Install sudo, or run make as root."
	fi
	capabilities=$(awk '$1 == "CapBnd:" {print $2}' "$host/proc/self/status")
	# Bits 12 and 21 are CAP_NET_ADMIN and CAP_SYS_ADMIN.
	if (((16#${capabilities:-0} & 0x201000) != 0x201000)); then
		problem "Even root lacks CAP_SYS_ADMIN or CAP_NET_ADMIN here, as in a container." "Run make on the host or in a virtual machine."
	fi
	if ! grep -qE '^[^ ]+ /sys/fs/cgroup( cgroup2 rw|/freezer cgroup rw)' "$host/proc/mounts"; then
		problem "/sys/fs/cgroup is neither a writable cgroup v2 nor has it a v1 freezer." "Run: sudo mount -t cgroup2 none /sys/fs/cgroup"
	fi
}

# Each is a kernel option, with its module where it can be one.
lab_options='NET_NS PID_NS UTS_NS IPC_NS OVERLAY_FS:overlay BLK_DEV_LOOP:loop EXT4_FS:ext4 VETH:veth BRIDGE:bridge NF_TABLES:nf_tables NF_TABLES_BRIDGE
	NF_CONNTRACK:nf_conntrack NFT_CT:nft_ct NFT_NAT:nft_nat NFT_MASQ:nft_masq NFT_NUMGEN:nft_numgen NFT_REJECT:nft_reject NFT_FIB_IPV4:nft_fib_ipv4'
test_options='NET_SCH_TBF:sch_tbf NFT_COMPAT:nft_compat NETFILTER_XT_TARGET_NFQUEUE:xt_NFQUEUE'

check_kernel() {
	local release config entry value missing='' unloadable='' options=$lab_options
	release=$(cat "$host/proc/sys/kernel/osrelease")
	if ! printf '%s\n' 5.13 "$release" | sort -C -V; then
		problem "The kernel is $release, and kube-proxy's nftables mode needs 5.13." "Install a newer kernel. On WSL2, run: wsl --update"
	fi
	if ! config=$(gzip -dc "$host/proc/config.gz" 2>/dev/null || cat "$host/boot/config-$release" 2>/dev/null); then
		echo "note: the kernel's configuration is unreadable, so its features are not checked" >&2
		return
	fi
	[ "$goal" = demo ] || options+=" $test_options"
	! grep -q '^[^ ]* /sys/fs/cgroup cgroup2 ' "$host/proc/mounts" || options+=' CGROUP_BPF'
	for entry in $options; do
		value=$(sed -n "s/^CONFIG_${entry%:*}=//p" <<<"$config")
		if [ -z "$value" ]; then
			missing+=" CONFIG_${entry%:*}"
		elif [[ $value = m && $entry = *:* && ! -d $host/sys/module/${entry#*:} ]] && ! grep -qs "/${entry#*:}\.ko" "$host/lib/modules/$release/modules.dep"; then
			unloadable+=" ${entry#*:}"
		fi
	done
	[ -z "$missing" ] || problem "The kernel lacks$missing." "Boot your distribution's standard kernel. On WSL2, run: wsl --update"
	[ -z "$unloadable" ] || problem "These kernel modules are not installed:$unloadable." \
		"Install kernel-modules-extra (Fedora, RHEL) or linux-modules-extra-$release (Ubuntu), or reboot if the kernel was upgraded."
}

check_memory() {
	local total needed=7
	[ "$goal" = demo ] || needed=11
	total=$(awk '$1 == "MemTotal:" {print int($2 / 1048576)}' "$host/proc/meminfo")
	((total >= needed)) || problem "The machine has $total GiB of memory, and make $goal needs $needed." "Give it more. On WSL2, set memory= in .wslconfig."
}

# nearest prints a path, or its closest parent that exists.
nearest() { if [ -e "$1" ]; then echo "$1"; else nearest "$(dirname "$1")"; fi; }

check_disk() {
	local kind free mount cache cached=0 go_cache=10 lab=5
	local -A needed=() available=()
	[ "$goal" = demo ] || go_cache=20 lab=10
	cache=$(cd / && "${GO:-go}" env GOCACHE 2>/dev/null)
	if [ -x "$source/bin/kubernode" ]; then
		go_cache=0
	elif [ -n "$cache" ] && [ -d "$host$cache" ]; then
		# A second clone reuses Go's build cache, but needs room for its own programs.
		read -r cached _ < <(du -sk "$host$cache" 2>/dev/null)
		go_cache=$((go_cache - cached / 1048576 > 5 ? go_cache - cached / 1048576 : 5))
	fi
	[ ! -d "$host$state/default" ] || lab=1
	reserve() {
		read -r kind free mount < <(df --output=fstype,avail,target -k "$(nearest "$1")" | tail -n 1)
		needed[$mount]=$((${needed[$mount]:-0} + $2)) available[$mount]=$((free / 1048576))
	}
	reserve "${cache:-/}" "$go_cache"
	reserve "$host$state" "$lab"
	case $kind in overlay | nfs* | 9p | virtiofs | fuse*)
		problem "$state is on $kind, where containerd cannot keep its layers." "Mount an ext4, XFS or btrfs file system there." ;;
	esac
	for mount in "${!needed[@]}"; do
		((available[$mount] >= needed[$mount])) ||
			problem "$mount has ${available[$mount]} GiB free, and make $goal needs ${needed[$mount]}." "Free some space. go clean -cache may be enough."
	done
}

# The lab listens only on its own addresses and on ports that the kernel picks, so no fixed port of the host must be free.
check_addresses() {
	local link destination mask rest
	while read -r link destination _ _ _ _ _ mask rest; do
		# The numbers are little-endian. 0xD20A is 10.210, and a wider route yields to the lab's /24.
		if [[ $link != tripod* && $destination =~ ^[0-9A-F]{8}$ ]] && (((16#$destination & 0xFFFF) == 0xD20A && (16#$mask & 0xFFFF) == 0xFFFF)); then
			problem "The interface $link has a route within 10.210.0.0/16, which the labs use." "Disconnect that network, or run make in a virtual machine."
		fi
	done <"$host/proc/net/route"
}

case $(uname -sm) in
'Linux x86_64' | 'Linux aarch64')
	check_go
	check_privileges
	check_kernel
	check_memory
	check_disk
	check_addresses
	;;
*) problem "The lab needs Linux on amd64 or arm64, and this is $(uname -sm)." "The README says how to start a Linux virtual machine." ;;
esac
if ((problems > 0)); then
	echo "make $goal cannot run on this machine yet. Nothing was changed." >&2
	exit 1
fi
