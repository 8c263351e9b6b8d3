# Patroni with an etcd member in each center. ttl = loop_wait + 2 * retry_timeout = 5 s.
# The usual ports of etcd are not free in a center that also has a hub member.
SETTINGS='ttl: 5, loop_wait: 1, retry_timeout: 2, synchronous_mode: true'

witness() { consensus; }

consensus() {
	etcd --name "$SELF" --data-dir etcd --listen-peer-urls "http://$SELF:22380" --initial-advertise-peer-urls "http://$SELF:22380" \
		--listen-client-urls "http://$SELF:22379" --advertise-client-urls "http://$SELF:22379" --heartbeat-interval 50 --election-timeout 500 \
		--initial-cluster "$PRIMARY=http://$PRIMARY:22380,$STANDBY=http://$STANDBY:22380,$WITNESS=http://$WITNESS:22380"
}

# member runs a node with a name, and perhaps with tags. The name must not be a keyword of synchronous_standby_names, such as "first".
member() {
	certificate
	cat >patroni.yml <<END
scope: ledger
name: $1
tags: {${2:-}}
restapi: {listen: "$SELF:8008", connect_address: "$SELF:8008"}
etcd3: {hosts: "$PRIMARY:22379,$STANDBY:22379,$WITNESS:22379"}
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
	retry curl -sf "http://$WITNESS:22379/health"
	retry patroni patroni.yml
}

primary() {
	consensus &
	member node1
}

standby() {
	consensus &
	retry pg_isready -h "$PRIMARY"
	member node2
}

ready() { curl -sS --fail-with-body "http://$STANDBY:8008/sync"; }

move() { curl -sS --fail-with-body "http://$PRIMARY:8008/switchover" -d '{"leader": "node1", "candidate": "node2"}'; }

# The first node has rejoined after a failover when it is the synchronous standby.
rejoined() { curl -sS --fail-with-body "http://$PRIMARY:8008/sync"; }

move_back() { curl -sS --fail-with-body "http://$STANDBY:8008/switchover" -d '{"leader": "node2", "candidate": "node1"}'; }
