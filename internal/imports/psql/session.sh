# Starts psql in a database container. $1 is the guard's volume, $2 the file with the source's password, and $3 the directory
# of the binaries, which may be empty. The other arguments are for psql, which connects to the local server by default.
set -e
read -r major <"$1/data/PG_VERSION"
{ read -r _; read -r _; read -r _; read -r PGPORT; read -r PGHOST; } <"$1/data/postmaster.pid"
PATH=${3:+$3:}/usr/lib/postgresql/$major/bin:/usr/pgsql-$major/bin:/usr/libexec/postgresql$major:$PATH:/opt/bitnami/postgresql/bin:/usr/local/pgsql/bin
PGPASSWORD=
[ ! -e "$2" ] || PGPASSWORD=$(cat "$2")
export PATH PGHOST PGPORT PGPASSWORD PGUSER=postgres PGCLIENTENCODING=UTF8
shift 3
exec psql -XAtqw -v VERBOSITY=terse "$@"
