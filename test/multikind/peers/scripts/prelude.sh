# Precedes each peer's script, which defines primary, standby, witness, ready and move.
# The user postgres runs one of these in a center. SELF, PRIMARY, STANDBY and WITNESS are addresses.
set -eu
export HOME=/tmp/peer PGDATA=/tmp/peer/data PATH=/usr/lib/postgresql/15/bin:/usr/bin:/bin LC_ALL=C.UTF-8
mkdir -p $HOME
cd $HOME

retry() { until "$@"; do sleep 0.5; done; }

certificate() {
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=peer -keyout server.key -out server.crt
}

create_ledger() { psql -c "CREATE ROLE ledger LOGIN PASSWORD '$PASSWORD'" -c "CREATE DATABASE ledger OWNER ledger"; }

# ledger makes the clients' role and database, once a standby is synchronous.
ledger() {
	ready
	psql -Atc "SELECT sync_state FROM pg_stat_replication" | grep -qx -e sync -e quorum
	create_ledger
}
