# Patroni with an etcd member in each center. ttl = loop_wait + 2 * retry_timeout = 5 s.
SETTINGS='ttl: 5, loop_wait: 1, retry_timeout: 2, synchronous_mode: true'

witness() { consensus; }

consensus() {
	etcd --name "$SELF" --data-dir etcd --listen-peer-urls "http://$SELF:2380" --initial-advertise-peer-urls "http://$SELF:2380" \
		--listen-client-urls "http://$SELF:2379" --advertise-client-urls "http://$SELF:2379" --heartbeat-interval 50 --election-timeout 500 \
		--initial-cluster "$PRIMARY=http://$PRIMARY:2380,$STANDBY=http://$STANDBY:2380,$WITNESS=http://$WITNESS:2380"
}

# member runs a node with a name, and perhaps with tags.
member() {
	certificate
	cat >patroni.yml <<END
scope: ledger
name: $1
tags: {${2:-}}
restapi: {listen: "$SELF:8008", connect_address: "$SELF:8008"}
etcd3: {hosts: "$PRIMARY:2379,$STANDBY:2379,$WITNESS:2379"}
watchdog: {mode: "off"}
bootstrap:
  dcs: {$SETTINGS, postgresql: {use_pg_rewind: true}}
  initdb: [data-checksums]
postgresql:
  listen: "$SELF:5432"
  connect_address: "$SELF:5432"
  data_dir: $PGDATA
  authentication: {superuser: {username: postgres, password: $PASSWORD}, replication: {username: replicator, password: $PASSWORD}}
  parameters: {ssl: "on", ssl_cert_file: $HOME/server.crt, ssl_key_file: $HOME/server.key, wal_receiver_timeout: 5s, wal_sender_timeout: 5s}
  pg_hba: [local all all trust, host all all samenet scram-sha-256, host replication all samenet scram-sha-256]
END
	retry curl -sf "http://$SELF:2379/health"
	retry patroni patroni.yml
}

primary() {
	consensus &
	member first
}

standby() {
	consensus &
	retry pg_isready -h "$PRIMARY"
	member second
}

ready() { curl -sS --fail-with-body "http://$STANDBY:8008/sync"; }

move() { curl -sS --fail-with-body "http://$PRIMARY:8008/switchover" -d '{"leader": "first", "candidate": "second"}'; }
