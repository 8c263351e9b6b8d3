#!/bin/sh
# Installs conda-forge's PostgreSQL 16 once, and prints the directory with its binaries. No Debian release has that version.
set -eu
root=/var/cache/tripod/postgresql/16

if [ ! -e "$root/installed" ]; then
	client=$(command -v micromamba || command -v mamba || command -v conda) || { echo "the tests of PostgreSQL 16 need micromamba, mamba or conda on the PATH"; exit 1; }
	rm -rf "$root"
	"$client" create --yes --quiet --prefix "$root" --override-channels --channel conda-forge postgresql=16.14
	touch "$root/installed"
fi >&2
echo "$root/bin"
