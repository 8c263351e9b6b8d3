# Runs in the database's container. $1 is one of these actions:
#   arguments  prints the server's options from its files, a NUL, and its NUL-separated command line
#   validate   fails if the server would reject its options at the next start, or if MySQL would reject those in the lines of $2
#   sql        runs $2 as the administrator that the images' variables name
#   stop       shuts the server down
action=$1 input=$2 pid=
for process in /proc/[0-9]*; do
	case $(cat "$process/comm" 2>/dev/null) in mysqld | mariadbd) pid="$pid${pid:+ }${process#/proc/}" ;; esac
done
case $pid in
"") echo "no MySQL or MariaDB runs in this container" >&2; exit 1 ;;
*" "*) echo "more than one MySQL or MariaDB runs in this container" >&2; exit 1 ;;
esac
[ "$action" != stop ] || { kill -TERM "$pid"; exit; }

set -f
IFS='
'
set -- $(tr '\0' '\n' <"/proc/$pid/cmdline")
server=$(command -v "$1") || { echo "the server's binary $1 is not on the container's PATH" >&2; exit 1; }
files=$(printf '%s\n' "$@" | grep -E '^--(no-defaults|defaults-)')
shift
configured=$("$server" $files --print-defaults) || exit
case $("$server" --version) in *MariaDB*) client=mariadb ;; *) client=mysql ;; esac

case $action in
arguments)
	printf '%s\0' "$configured"
	exec cat "/proc/$pid/cmdline" ;;
validate)
	# The official entrypoints run the same check. The last options keep it away from the running server's files.
	scratch=$(mktemp -d || mktemp -d -p /dev/shm) || exit
	"$server" "$@" --verbose --help --datadir="$scratch" --skip-log-bin --skip-log-error --log-bin-index="$scratch/index" >/dev/null
	status=$?
	if [ $status = 0 ] && [ $client = mysql ]; then # MySQL's --help ignores unknown options
		"$server" --no-defaults $(printf -- '--%s\n' $input) --validate-config --datadir="$scratch" --secure-file-priv=NULL
		status=$?
	fi
	rm -rf "$scratch"
	exit $status ;;
esac

PATH=${server%/*}/../bin:$PATH
socket=$(printf '%s\n' "$configured" "$@" | tr ' ' '\n' | grep '^--socket=' | tail -n 1)

# attempt runs the statements if the client can log in with these arguments.
attempt() {
	set -- $client "$@" --protocol=socket $socket --batch --skip-column-names --default-character-set=utf8mb4
	refusal=$("$@" -e 'SELECT 1 FROM mysql.user LIMIT 0' 2>&1) && exec "$@" -e "SET sql_mode = '', lock_wait_timeout = 10, sql_log_bin = 0; $input"
}
for variable in MARIADB_ROOT_PASSWORD MYSQL_ROOT_PASSWORD; do
	eval "MYSQL_PWD=\$$variable file=\$${variable}_FILE"
	[ -z "$file" ] || MYSQL_PWD=$(cat "$file")
	export MYSQL_PWD
	[ -z "$MYSQL_PWD" ] || attempt --no-defaults --user="${MARIADB_ROOT_USER:-${MYSQL_ROOT_USER:-root}}"
done
unset MYSQL_PWD
[ ! -f /tmp/tripod.cnf ] || attempt --defaults-file=/tmp/tripod.cnf
attempt --no-defaults --user=root
echo "cannot log in with the root password in the container's environment: put an administrator's user and password" \
	"in the [client] group of /tmp/tripod.cnf in the container. The last error: $refusal" >&2
exit 1
