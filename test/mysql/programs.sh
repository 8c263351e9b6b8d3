#!/bin/sh
# programs.sh VERSION installs conda-forge's MySQL once, and prints the directory above its bin.
set -eu
root=/var/cache/tripod/mysql-$1

if [ ! -e "$root/installed" ]; then
	client=$(command -v micromamba || command -v mamba || command -v conda) || { echo "the MySQL tests need micromamba, mamba or conda on the PATH"; exit 1; }
	rm -rf "$root"
	"$client" create --yes --quiet --prefix "$root" --override-channels --channel conda-forge "mysql-server=$1" "mysql-client=$1"
	touch "$root/installed"
fi >&2
echo "$root"
