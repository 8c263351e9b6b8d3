# Runs in the database's container, and changes nothing. $1 is the volume, $2 the database's folder.
# Each line of the answer is a word and a path. What the container's user may not read is left out.
[ -z "$(ls -A "$1/data" 2>/dev/null)" ] || echo "occupied $1/data"
[ ! -L "$2/pg_wal" ] || echo "log $(readlink "$2/pg_wal")"
find "$1/" -name base -prune -o -name PG_VERSION -print 2>/dev/null | while IFS= read -r file; do echo "database $file"; done
