#!/bin/sh
# build.sh [ARCHITECTURE] compiles source/ into built/, from where the guard's binary embeds it. It needs gcc, and no header of a database.
set -eu
cd "$(dirname "$0")"
. ../../compiler.sh

out=built/tripod_module-$machine.so
is_current "$out" || compile "$out" -fvisibility=hidden -U_FORTIFY_SOURCE || echo "tripod-guard will have no module for MariaDB and MySQL: see above" >&2
