# Runs in the database's container and changes nothing. $1 is a directory that could be the guard's
# volume. Each line of the output is a keyword and a path. Unreadable directories are left out.
for name in data tripod run data.new data.old data.form; do
	path=$1/$name
	if [ -L "$path" ] || [ -f "$path" ] || [ -n "$(ls -A "$path" 2>/dev/null)" ]; then printf 'occupied %s\n' "$path"; fi
done
find "$1/" -name base -prune -o -name PG_VERSION -print 2>/dev/null | while IFS= read -r file; do printf 'database %s\n' "$file"; done
