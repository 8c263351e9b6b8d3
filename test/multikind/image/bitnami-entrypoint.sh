#!/bin/bash
# Behaves like the entrypoint of Bitnami's postgresql image, as far as the lab needs it. The user has
# no entry in /etc/passwd, the configuration is written outside of the volume at every start, the
# socket is in /tmp, and even local connections need a password.
set -euo pipefail
base=/opt/bitnami/postgresql
data=${PGDATA:-/bitnami/postgresql/data}

export LD_PRELOAD=libnss_wrapper.so NSS_WRAPPER_PASSWD=$base/tmp/passwd NSS_WRAPPER_GROUP=$base/tmp/group
echo "postgres:x:$EUID:${GROUPS[0]}::$data:/bin/false" >"$NSS_WRAPPER_PASSWD"
echo "postgres:x:${GROUPS[0]}:" >"$NSS_WRAPPER_GROUP"

printf '%s\n' "listen_addresses = '*'" "unix_socket_directories = '/tmp'" >$base/conf/postgresql.conf
printf '%s\n' "local all all md5" "host all all all md5" >$base/conf/pg_hba.conf
if [[ ! -s $data/PG_VERSION ]]; then
	initdb -D "$data" --username=postgres --pwfile=<(echo "$POSTGRES_POSTGRES_PASSWORD") --auth=md5
	printf '%s\n' "CREATE ROLE \"$POSTGRES_USER\" LOGIN PASSWORD '$POSTGRES_PASSWORD'" "CREATE DATABASE \"$POSTGRES_DATABASE\" OWNER \"$POSTGRES_USER\"" |
		postgres --single -D "$data" postgres
	rm "$data/postgresql.conf" "$data/pg_hba.conf"
fi
chmod 700 "$data"
exec postgres -D "$data" --config-file=$base/conf/postgresql.conf --hba_file=$base/conf/pg_hba.conf --external_pid_file=$base/tmp/postgresql.pid
