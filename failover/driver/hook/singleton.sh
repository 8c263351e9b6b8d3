# Runs on a host as: singleton.sh ACTION UNIT INCARNATION EPOCH REVISION
#
# The unit starts only while its permit exists, and /run is empty after a boot. The state is the target of a link, which
# needs no free space and changes atomically. The exit codes 3 and 4 are those of a hook.
set -eu
action=$1 unit=$2 call_incarnation=$3 call_epoch=$4 call_revision=$5
permit=/run/tripod-singleton/$unit directory=/var/lib/tripod-singleton

fail() { echo "$2" >&2; exit "$1"; }
save() {
	mode=$1 incarnation=$call_incarnation epoch=$call_epoch revision=$call_revision
	ln -sfn "$mode $incarnation $epoch $revision $held" ".$unit" && mv -T ".$unit" "$unit" && sync . ||
		fail 1 "cannot write the link $directory/$unit"
}
stop() { rm -f "$permit" && sudo -n systemctl stop "$unit" || fail 1 "cannot stop $unit"; }
guarded() { systemctl cat "$unit" | grep -qx "ConditionPathExists=$permit"; }

cd $directory && [ -w . ] && [ -w "${permit%/*}" ] || fail 1 "user $(id -un) must be able to write to $directory and ${permit%/*}"
if [ "$action" != observe ]; then
	exec 9<.
	flock 9
fi
set -- $(readlink "$unit" || echo Stopped 0 0 0 0)
mode=$1 incarnation=$2 epoch=$3 revision=$4 held=$5

if [ "$action" != observe ]; then
	same=false
	[ "$call_incarnation $call_epoch" != "$incarnation $epoch" ] || same=true
	! $same || [ "$call_revision" != 0 ] || call_revision=$revision
	if [ "$call_incarnation" -lt "$incarnation" ] || [ "$call_epoch" -lt "$epoch" ] || { $same && [ "$call_revision" -lt "$revision" ]; }; then
		fail 3 "the host has seen a newer request (epoch $epoch), according to the link $directory/$unit"
	fi
fi

case $action in
start)
	if $same && { [ "$mode" = Fenced ] || { [ "$mode" = Closed ] && [ "$call_revision" = "$revision" ]; }; }; then
		fail 4 "$unit was stopped in this epoch"
	fi
	guarded || fail 1 "$unit could start without a request. Add ConditionPathExists=$permit to the unit"
	held=$call_epoch
	save Running
	touch "$permit" && sudo -n systemctl start "$unit" || fail 1 "cannot start $unit" ;;
close) stop && save Closed ;;
fence) stop && save Fenced ;;
follow) stop && save Standby ;;
yield) stop ;;
esac
active=$(systemctl show --value --property ActiveState "$unit") || fail 1 "cannot read the state of $unit. Check that D-Bus is running"
guarded && condition=guarded || condition=unguarded
echo "$mode $epoch $held $active $condition"
