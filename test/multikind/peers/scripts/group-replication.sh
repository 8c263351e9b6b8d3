# Runs one member of a single-primary MySQL group, and restarts it when it exits. The benchmark makes it join.
# SELF, PORT, GROUP_PORT and SEEDS are its network settings, and the member with the highest WEIGHT wins an election.
set -eu
cd "$DIRECTORY"

# The storage settings are those of the MySQL under Tripod's guard.
server() {
	mysqld --no-defaults --user=root --datadir="$DIRECTORY/data" --secure-file-priv=NULL \
		--innodb-redo-log-capacity=32M --sync-binlog=1 --innodb-flush-log-at-trx-commit=1 "$@"
}

if [ ! -d data ]; then
	echo "CREATE DATABASE ledger;
		CREATE USER ledger IDENTIFIED BY '$PASSWORD', admin IDENTIFIED BY '$PASSWORD';
		GRANT ALL ON ledger.* TO ledger;
		GRANT ALL ON *.* TO admin;" >init.sql
	server --initialize-insecure --init-file="$DIRECTORY/init.sql"
fi

# A member is suspected after a fixed 5 s. An expel timeout of 0 adds nothing to that, so it equals Tripod's lease.
# With a single consensus leader, a commit needs only the nearest majority.
while true; do
	rm -f mysql.sock.lock || true
	server --server-id="$SERVER_ID" --bind-address="$SELF" --report-host="$SELF" --port="$PORT" --socket="$DIRECTORY/mysql.sock" \
		--skip-name-resolve --mysqlx=OFF --super-read-only --gtid-mode=ON --enforce-gtid-consistency=ON --relay-log=relay \
		--plugin-load=group_replication.so --group-replication-start-on-boot=OFF \
		--group-replication-group-name=5f1c0e52-7b1d-4c6a-9d0e-3a8f2b6c4d71 \
		--group-replication-local-address="$SELF:$GROUP_PORT" --group-replication-group-seeds="$SEEDS" \
		--group-replication-communication-stack=XCOM --group-replication-ip-allowlist="$SELF/16" \
		--group-replication-ssl-mode=REQUIRED --group-replication-recovery-use-ssl=ON \
		--group-replication-member-expel-timeout=0 --group-replication-paxos-single-leader=ON \
		--group-replication-member-weight="$WEIGHT" --group-replication-autorejoin-tries=0 \
		--group-replication-consistency=BEFORE_ON_PRIMARY_FAILOVER || true
	sleep 3
done
