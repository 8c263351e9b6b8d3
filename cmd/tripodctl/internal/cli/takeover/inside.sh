# Runs in the database's container, with the images' own variables for the superuser.
# $1 is the database's folder or empty. $2 is a query, or "stop" for a fast shutdown.
for folder in /usr/lib/postgresql/*/bin /usr/pgsql-*/bin /opt/bitnami/postgresql/bin; do PATH=$PATH:$folder; done
for data in "$1" "$PGDATA" "$POSTGRESQL_DATA_DIR" /bitnami/postgresql/data /var/lib/postgresql/data ""; do
	[ -n "$data" ] && [ -f "$data/postmaster.pid" ] && break
done
[ -n "$data" ] || { echo "no running PostgreSQL was found in \$PGDATA: specify the data directory with --pgdata" >&2; exit 1; }
{ read -r pid; read -r _; read -r _; read -r port; read -r socket; } <"$data/postmaster.pid"
# A sidecar may mount the same volume.
case $(cat "/proc/$pid/comm" 2>/dev/null) in postgres | postmaster) ;; *) echo "PostgreSQL does not run in this container" >&2; exit 1 ;; esac
[ "$2" != stop ] || { kill -INT "$pid"; exit; }
query=$2

# as USER VARIABLE answers the query, if USER is a superuser with the password in that variable or in its _FILE.
as() {
	eval "PGPASSWORD=\$$2 file=\$$2_FILE"
	[ -z "$file" ] || PGPASSWORD=$(cat "$file")
	export PGPASSWORD PGCLIENTENCODING=UTF8
	for host in "$socket" 127.0.0.1; do
		refusal=$(psql -XAtqw -h "$host" -p "$port" -U "$1" -d postgres -c 'SHOW is_superuser' 2>&1)
		case $refusal in on | *[!a-z]on) ;; *) continue ;; esac
		stat -c %u:%g "$data/PG_VERSION"
		exec psql -XAtqw -h "$host" -p "$port" -U "$1" -d postgres -c 'SET statement_timeout = 0' -c "$query"
	done
}
as "${PGUSER:-postgres}" PGPASSWORD
as postgres POSTGRES_POSTGRES_PASSWORD
as postgres POSTGRESQL_POSTGRES_PASSWORD
as "${POSTGRESQL_USERNAME:-postgres}" POSTGRESQL_PASSWORD
as "${POSTGRES_USER:-postgres}" POSTGRES_PASSWORD
echo "cannot connect to the database postgres as a superuser: set PGUSER and PGPASSWORD in the container. The last error: $refusal" >&2
exit 1
