# Runs MySQL's clients in a database container. $1 is the guard's volume, $2 the file with the source's password, $3 the
# directory above bin, which may be empty, and $4 the action. The other arguments belong to the action.
socket=$1/run/mysql.sock password_file=$2 action=$4
PATH=${3:+$3/bin:}$PATH
shift 4
unset MYSQL_PWD MYSQL_HOST
password=
[ ! -e "$password_file" ] || password=$(cat "$password_file")

client() {
	mysql --no-defaults --batch --unbuffered --binary-mode --comments --skip-reconnect --default-character-set=utf8mb4 \
		--max-allowed-packet=1G --connect-timeout=10 "$@"
}
target() { client --socket="$socket" --user=root "$@"; }
fail() { echo "$1" >&2; exit 1; }

case $action in
target) target ;;
source)
	export MYSQL_PWD="$password"
	client "$@"
	;;
check)
	command -v mysqldump >/dev/null || fail "the Dataset's image has no mysqldump. Add it to the image"
	[ "$(printf %s "$password" | wc -c)" -le 32 ] || fail "import-password is longer than the 32 bytes that MySQL replication accepts. Shorten it"
	;;
with-password) # Runs the SQL $1, followed by the quoted password and $2. printf is a shell builtin.
	printf "%s '%s' %s;\n" "$1" "$(printf %s "$password" | sed "s/[\\\\']/&&/g")" "$2" | target
	;;
copy) # Runs the SQL $1, and then the dump of database $2. Not every sh has pipefail.
	prelude=$1 database=$2
	shift 2
	result=$({
		printf '%s;\n' "$prelude"
		MYSQL_PWD=$password mysqldump --no-defaults "$@" -- "$database" && echo "SELECT 'complete';"
	} | target --skip-column-names --database="$database") && [ "$result" = complete ]
	;;
esac
