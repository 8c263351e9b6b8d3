# Runs in a standby's container before its first base backup. $1 is the guard's volume and $2 the
# size of the database in KiB. It fails when the guard would refuse the base backup.
if grep -Eqs '^  "epoch": ([2-9]|[0-9]{2})' "$1/tripod/state.json"; then
	echo "$1 holds a replica of an earlier Dataset, and a standby needs an empty volume: delete the claim" >&2
	exit 1
fi
! grep -qs '"formed": true' "$1/tripod/state.json" || exit 0
other=$(find "$1/" \( -name base -o -name data.new \) -prune -o \( -name PG_VERSION -o -name ibdata1 \) -print | head -n 1)
if [ -n "$other" ]; then
	echo "${other%/*} already holds a database, and a standby needs an empty volume: delete the claim, or the init container that creates the database" >&2
	exit 1
fi
free=$(df -Pk "$1" | { read -r _; read -r _ _ _ free _; echo "$free"; })
if [ "$free" -lt "$2" ]; then
	echo "the volume has $((free / 1024)) MiB free and the database needs $(($2 / 1024)) MiB: enlarge the claim" >&2
	exit 1
fi
