#!/bin/sh
# Prints the directory with the binaries of PostgreSQL 17, from Debian 13's packages.
set -eu
root=$("$(dirname "$0")/../debian13/unpack.sh" postgresql-17 'usr/lib/postgresql/17/bin/*')
echo "$root/usr/lib/postgresql/17/bin"
