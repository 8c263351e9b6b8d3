# Undoes an unfinished takeover on the volume $1 while no database runs. The other arguments are the
# command tripod-guard release. The Dataset is already deleted, and its primary has never moved.
set -e
volume=$1
shift
if grep -Eqs '^  "(standby": true|epoch": ([2-9]|[0-9]{2}))' "$volume/tripod/state.json"; then
	echo "$volume has been through a failover or switchover, so it may lack committed transactions; nothing was changed" >&2
	exit 1
fi
# Replication slots would retain WAL forever. Without its state file, the guard moves the data
# directory back and does not start PostgreSQL, which may be the very thing that fails.
if [ -e "$volume/tripod/adopting" ]; then rm -rf "$volume"/data/pg_replslot/tripod_*; fi
rm -f "$volume/tripod/state.json"
exec "$@"
