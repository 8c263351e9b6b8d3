# Plain PostgreSQL with a synchronous standby, and an asynchronous one at the witness. It has the
# guard's settings, but for its module.
export PGPORT=5433

primary() {
	certificate
	initdb --data-checksums --auth-local trust --auth-host scram-sha-256 --pwfile <(echo "$PASSWORD")
	printf 'host %s all all scram-sha-256\n' all replication >>$PGDATA/pg_hba.conf
	serve -c 'synchronous_standby_names=standby'
}

follow() {
	certificate
	retry pg_basebackup -R -c fast -D $PGDATA -d "host=$PRIMARY user=postgres password=$PASSWORD application_name=$1"
	serve
}

serve() {
	exec postgres -c listen_addresses="$SELF" -c ssl=on -c ssl_cert_file=$HOME/server.crt -c ssl_key_file=$HOME/server.key \
		-c shared_buffers=64MB -c wal_log_hints=on -c hot_standby_feedback=on -c wal_receiver_status_interval=1s "$@"
}

standby() { follow standby; }
witness() { follow remote; }
ready() { [ "$(psql -Atc "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'")" = 2 ]; }

# load runs pgbench against the database at a port of this center.
load() { PGPASSWORD=$PASSWORD pgbench -h "$SELF" -U ledger -p "$@" ledger; }
