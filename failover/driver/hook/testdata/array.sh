#!/bin/sh
# A hook as a command: array.sh FOLDER METHOD, with the request as JSON on standard input.
# The "array" is FOLDER, and a write is a line in its file data. It has no peer.
# With a file FOLDER/lies, a fence is acknowledged and does nothing. A file FOLDER/observed is the answer to Observe.
set -eu
cd "$1"
method=$2
echo "$method" >>calls
state=Stopped held=0 seen=0
[ ! -e state ] || read -r state held seen <state
set -- $(jq -r '.call // . | "\(.epoch // 0) \(.revision // 0)"')
epoch=$1 revision=$2

fail() { echo "$2" >&2; exit "$1"; }
become() { echo "$1 $epoch $revision" >state.new; mv state.new state; state=$1 held=$epoch; }
observe() {
	role=ROLE_NONE
	[ "$state" != Running ] || role=ROLE_PRIMARY
	touch data
	printf '{"role": "%s", "state": "%s", "epoch": %d, "positionBytes": %d, "copy": "Whole"}\n' "$role" "$state" "$held" "$(wc -c <data)"
}

case $method in
Identity) echo '{"name": "array", "version": "1", "protocol": 1}'; exit ;;
Observe) if [ -e observed ]; then cat observed; else observe; fi; exit ;;
esac
[ "$epoch" -ge "$held" ] || fail 3 "epoch $held was seen"
case $method in
Promote)
	[ "$state" != Closed ] || [ "$epoch" -gt "$held" ] || [ "$revision" -gt "$seen" ] || fail 4 "it is closed"
	echo "epoch $epoch" >>data
	become Running ;;
Demote) become Closed ;;
Fence) if [ -e lies ]; then state=Fenced; else become Fenced; fi ;;
Probe)
	if [ "$state" = Running ]; then echo probe >>data; echo '{"writable": true, "listening": true}'; else echo '{}'; fi
	exit ;;
Resync) fail 4 "this array has no peer" ;;
esac
observe
