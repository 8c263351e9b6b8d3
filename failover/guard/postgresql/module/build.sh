#!/bin/sh
# Compiles source/ for each major version of PostgreSQL into built/,
# from where the guard's binary takes it. What cannot be built here is named, and the
# guard does without it. It needs gcc. The headers are unpacked from Debian's pinned
# packages below bin/, on any distribution. No Debian release has PostgreSQL 16, so its
# headers come from conda-forge, which needs micromamba, mamba or conda.
# "build.sh arm64" compiles for another kind of machine, with Debian's gcc for it.
set -eu
cd "$(dirname "$0")"
source=$(cd ../../../.. && pwd)
headers=$source/bin/headers
. ../../compiler.sh
installed=/usr/include
[ "$machine" = "$native" ] || headers=$headers/$machine installed=

# unpack_conda DIRECTORY unpacks the headers of PostgreSQL 16. Those for x86-64 also fit arm64: the
# sizes and alignments are equal, and the module uses nothing else of pg_config.h that differs.
unpack_conda() {
	client=$(command -v micromamba || command -v mamba || command -v conda) ||
		{ echo "the headers of PostgreSQL 16 need micromamba, mamba or conda on the PATH" >&2; return 1; }
	CONDA_SUBDIR=linux-64 CONDA_OVERRIDE_GLIBC=2.17 "$client" create --yes --quiet --prefix "$1" --override-channels --channel conda-forge --no-deps libpq=16.14 >&2 &&
		mkdir -p "$1/usr/include/postgresql/16" && mv "$1/include/server" "$1/usr/include/postgresql/16/"
}

# fetch MAJOR unpacks its headers. The toolbox program is built for this machine, also during a cross build.
fetch() {
	rm -rf "$headers/$1.new" "${headers:?}/$1"
	if [ "$1" = 16 ]; then
		unpack_conda "$headers/$1.new"
	else
		(cd "$source" && GOOS='' GOARCH='' ${GO:-go} run ./test/toolbox unpack "headers-$1" "$machine" "$headers/$1.new")
	fi && mv "$headers/$1.new" "$headers/$1"
}

# include MAJOR prints the folder of its headers.
include() {
	for folder in $installed "$headers/$1/usr/include"; do
		folder=$folder/postgresql/$1/server
		[ ! -f "$folder/postgres.h" ] || { echo "$folder"; return; }
	done
	return 1
}

build() {
	include "$1" >/dev/null || fetch "$1" || return 1
	compile "$2" -I"$(include "$1")"
}

for major in 15 16 17 18; do
	out=built/tripod_commits-$major-$machine.so
	is_current "$out" || build "$major" "$out" || echo "tripod-guard will have no module for PostgreSQL $major: see above" >&2
done
