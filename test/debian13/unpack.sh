#!/bin/sh
# unpack.sh SET [PROGRAM...] unpacks a set of pinned Debian 13 packages into /var/cache/tripod/SET, once, and prints
# that directory. Each PROGRAM is a pattern, relative to the directory, of binaries that are patched to use the
# libraries there, because the toolbox has those of Debian 12. It runs in the toolbox, which has patchelf.
set -eu
root=/var/cache/tripod/$1

if [ ! -d "$root" ]; then
	rm -rf "$root.new"
	"$(dirname "$0")/../../bin/toolbox" unpack "$1" "$(go env GOARCH)" "$root.new"
	shift
	cd "$root.new"
	# shellcheck disable=SC2048 # the patterns are expanded here
	for program in $*; do
		loader=$(find usr/lib/*-linux-gnu -maxdepth 1 -name 'ld-linux*')
		patchelf --set-interpreter "$root/$loader" "$program"
		patchelf --force-rpath --set-rpath "$root/$(dirname "$loader")" "$program"
	done
	mv "$root.new" "$root"
fi >&2
echo "$root"
