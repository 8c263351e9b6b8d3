# Runs in the database's container and changes nothing. $1 is the data directory, and the other
# arguments are the container's mount paths. Each line of the output is a keyword and a value.
for directory in /usr/lib/postgresql/*/bin /usr/pgsql-*/bin /opt/bitnami/postgresql/bin /usr/libexec/postgresql* /usr/local/bin /usr/local/pgsql/bin; do
	PATH=$PATH:$directory
done
resolve() { (cd -P "$1" 2>/dev/null && pwd) || printf '%s\n' "$1"; }
prefix() { while IFS= read -r line; do printf '%s %s\n' "$1" "$line"; done; }

cd -P "$1" || exit
shift
pwd | prefix data
for path; do resolve "$path"; done | prefix mountpath
while read -r _ _ _ _ point _; do printf 'mount %s\n' "$point"; done </proc/self/mountinfo
df -Pk . | { read -r _; read -r _ _ _ free _; echo "free $free"; }
# The first two arguments of a process name its program, also when an interpreter runs it.
for process in /proc/[0-9]*; do tr '\n\0' ' \n' <"$process/cmdline" | head -n 2; done 2>/dev/null | prefix process

if [ ! -e PG_VERSION ]; then # MySQL or MariaDB, whose redo log is in the data directory
	pwd | prefix wal
	# The official MySQL image links mysql.sock to the real socket.
	for link in * */*; do [ ! -L "$link" ] || [ -S "$link" ] || [ ! -e "$link" ] || printf 'symlink %s\n' "$link"; done
	for name in data run; do [ ! -e $name ] || echo "schema $name"; done
	exit 0
fi
resolve pg_wal | prefix wal
readlink pg_wal | prefix wallink
for tablespace in pg_tblspc/*; do [ ! -e "$tablespace" ] || resolve "$tablespace"; done | prefix tablespace
for link in base base/* global pg_commit_ts pg_logical pg_multixact pg_tblspc pg_twophase pg_xact; do
	[ ! -L "$link" ] || echo "symlink $link"
done
for file in backup_label recovery.signal patroni.dynamic.json; do [ ! -e "$file" ] || echo "file $file"; done
for program in postgres pgbackrest; do ! command -v $program >/dev/null || echo "program $program"; done
find . -maxdepth 2 \( -name lost+found -o -name .snapshot \) -prune -o ! -type l ! -user "$(stat -c %u PG_VERSION)" ! -perm -004 \
	! \( -group "$(stat -c %g PG_VERSION)" -perm -040 \) -print 2>/dev/null | prefix unreadable
