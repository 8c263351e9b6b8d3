# Runs on a host as: host.sh prepare|activate DIRECTORY UNIT DIGEST POD ATTEMPT KILOBYTES
#
# DIRECTORY/releases/DIGEST is a complete version, and current links to one. The link running names the version with which
# the unit was last started, and owner the latest attempt and its pod. Links need no free space, and change atomically.
set -eu
action=$1 directory=$2 unit=$3 digest=$4 pod=$5 attempt=$6 kilobytes=$7

fail() { echo "$*"; exit 1; }
link() { ln -sfn "$2" ".$1" && mv -T ".$1" "$1" && sync . || fail "cannot write the link $directory/$1"; }
target() { readlink "$1" || true; }

cd "$directory" 2>/dev/null && [ -w . ] || fail "user $(id -un) cannot write to the directory $directory. Create it for that user"
exec 9<.
flock -w 300 9 || fail "another installation has locked $directory for five minutes"

owner=$(target owner)
[ -z "$owner" ] || [ "${owner%%/*}" -le "$attempt" ] ||
	fail "pod ${owner#*/} has started a later installation. If that pod is gone, delete this one"
# The other pod may still send requests to this host.
[ -z "$owner" ] || [ "${owner#*/}" = "$pod" ] || [ "$(target running)" = "$digest" ] ||
	fail "the host belongs to pod ${owner#*/}. Release a new order of the hosts without a new version, or remove the link $directory/owner"
[ "$owner" = "$attempt/$pod" ] || link owner "$attempt/$pod"

prepare() {
	active=$(systemctl show --value --property ActiveState "$unit") || fail "cannot read the state of $unit. Check that D-Bus is running"
	if [ "$(target running)" = "$digest" ] && [ "$active" = active ]; then
		echo "state: running"
	elif [ -d "releases/$digest" ]; then
		echo "state: unpacked"
	else
		rm -rf incoming
		free=$(df -Pk . | { read -r _; read -r _ _ _ available _; echo "$available"; })
		[ "$free" -gt "$kilobytes" ] || fail "the disk of $directory is full: the version needs $kilobytes KiB, and $free KiB are free"
		mkdir -p incoming releases
		echo "state: missing"
	fi
}

unpack() {
	trap 'rm -rf incoming' EXIT
	echo "$digest  incoming/artifact.tar.gz" | sha256sum --check --status || fail "the uploaded artifact does not have the SHA-256 checksum $digest"
	mkdir incoming/tree && output=$(tar -xzf incoming/artifact.tar.gz -C incoming/tree 2>&1) || fail "cannot unpack the artifact: ${output-}"
	sync -f incoming/tree && mv -T incoming/tree "releases/$digest" && sync releases || fail "cannot store the version in $directory/releases"
}

activate() {
	[ -d "releases/$digest" ] || unpack
	rm -f running
	link current "releases/$digest"
	touch "releases/$digest"
	output=$(sudo -n systemctl restart "$unit" 2>&1) || fail "cannot restart $unit: $output"
	link running "$digest"
	ls -t releases | tail -n +4 | while read -r old; do
		[ "$old" = "$digest" ] || { rm -rf incoming && mv -T "releases/$old" incoming && rm -rf incoming; }
	done
}

"$action" </dev/null
