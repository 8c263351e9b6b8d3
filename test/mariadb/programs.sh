#!/bin/sh
# Prints the directory above bin and sbin of MariaDB 11.8, from Debian 13's packages.
set -eu
programs='usr/sbin/mariadbd usr/bin/mariadb usr/bin/mariadb-backup usr/bin/mariadb-check usr/bin/mariadb-dump
	usr/bin/mariadb-tzinfo-to-sql usr/bin/mariadb-upgrade usr/bin/mbstream usr/bin/my_print_defaults usr/bin/resolveip'
root=$("$(dirname "$0")/../debian13/unpack.sh" mariadb-11.8 "$programs")
echo "$root/usr"
