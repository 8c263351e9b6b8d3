#!/bin/sh
# Prints the directory with the binaries of PostgreSQL 17, from Debian 13's packages.
set -eu
root=$("$(dirname "$0")/../debian13/unpack.sh" postgresql-17 'usr/lib/postgresql/17/bin/*')
# LLVM is not unpacked. Without this module PostgreSQL skips JIT compilation, instead of failing an expensive query.
rm -f "$root/usr/lib/postgresql/17/lib/llvmjit.so"
echo "$root/usr/lib/postgresql/17/bin"
