#!/bin/sh
# conda.sh VERSION installs conda-forge's PostgreSQL once, and prints the directory with its binaries. No Debian release has version 16 or 18.
set -eu
root=/var/cache/tripod/postgresql/${1%%.*}

if [ ! -e "$root/installed" ]; then
	client=$(command -v micromamba || command -v mamba || command -v conda) || { echo "the tests of PostgreSQL $1 need micromamba, mamba or conda on the PATH"; exit 1; }
	rm -rf "$root"
	"$client" create --yes --quiet --prefix "$root" --override-channels --channel conda-forge "postgresql=$1"
	touch "$root/installed"
fi >&2
echo "$root/bin"
