#!/bin/bash
# Behaves like the entrypoint of the official postgres image, as far as the lab needs it: it starts as
# root, hands PGDATA to the user postgres, and creates a database when PGDATA has none.
set -euo pipefail
[[ ${1:-} != -* ]] || set -- postgres "$@"
[[ $1 == postgres ]] || exec "$@"

if ((EUID == 0)); then
	for directory in "$PGDATA" ${POSTGRES_INITDB_WALDIR:+"$POSTGRES_INITDB_WALDIR"}; do
		mkdir -p "$directory"
		chown -R postgres "$directory"
		chmod 700 "$directory"
	done
	exec gosu postgres "$0" "$@"
fi

if [[ ! -s $PGDATA/PG_VERSION ]]; then
	superuser=${POSTGRES_USER:-postgres}
	initdb --username="$superuser" --pwfile=<(echo "$POSTGRES_PASSWORD") --auth=trust ${POSTGRES_INITDB_WALDIR:+--waldir="$POSTGRES_INITDB_WALDIR"}
	echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
	echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
	[[ $superuser == postgres ]] || echo "CREATE DATABASE \"$superuser\"" | postgres --single postgres
fi
exec "$@"
