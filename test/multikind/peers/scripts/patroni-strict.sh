# Follows patroni.sh. Like a Dataset with minimumReplicas: 2, a new primary commits only with a synchronous standby.
# A start may fail for 2 s, which is Tripod's default too. The data is on the node's volume.
SETTINGS='ttl: 5, loop_wait: 1, retry_timeout: 2, primary_start_timeout: 2, synchronous_mode: true, synchronous_mode_strict: true'
PGDATA=/run/volume/peer/data

# node runs a center's node. Patroni prefers a standby without the tag nofailover as the synchronous one.
node() {
	echo $$ >node.pid
	if [ "$SELF" = "$WITNESS" ]; then member "$1" 'nofailover: true'; else member "$1"; fi
}

streams_to_both() { [ "$(psql -Atc "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'")" = 2 ]; }

# signal_server spares the node's other PostgreSQL, whose processes have the same name.
signal_server() { kill "-$1" $(pgrep -f "^postgres: ledger: |^(.*/)?postgres -D $PGDATA"); }

hang() { signal_server STOP; }

# damage takes the control file away and kills PostgreSQL, so that it cannot start again.
damage() {
	mv $PGDATA/global/pg_control $PGDATA/global/pg_control.lost
	signal_server KILL
}

# reset stops the node and undoes the damage. Its next start then finds a repaired volume.
reset() {
	pkill -KILL -P "$(cat node.pid)" || true
	kill -KILL "$(cat node.pid)"
	signal_server KILL || true
	[ ! -e $PGDATA/global/pg_control.lost ] || mv $PGDATA/global/pg_control.lost $PGDATA/global/pg_control
}
