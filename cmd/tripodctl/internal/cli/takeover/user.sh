# Runs in the database's container and changes nothing. It prints the container's user and groups, and
# the owner, group and mode of each argument.
echo "user $(id -u):$(id -g)"
for group in $(id -G); do echo "group $group"; done
for directory; do echo "directory $(stat -c '%u %g %a' "$directory")"; done
