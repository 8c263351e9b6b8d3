#!/bin/sh
# Compiles source/ for each major version of PostgreSQL into built/,
# from where the guard's binary takes it. What cannot be built here is named, and the
# guard does without it. Needed are gcc and, for the headers, Debian's packages: they are
# unpacked below bin/, because installed they would bring a whole clang.
# "build.sh arm64" compiles for another kind of machine, with Debian's gcc for it.
set -eu
cd "$(dirname "$0")"
headers=$(cd ../../../.. && pwd)/bin/headers
case $(uname -m) in x86_64) machine=amd64 ;; aarch64) machine=arm64 ;; *) machine=$(uname -m) ;; esac
compiler=gcc installed=/usr/include
if [ "${1:-$machine}" != "$machine" ]; then
	machine=$1 headers=$headers/$1 installed=
	case $1 in amd64) compiler=x86_64-linux-gnu-gcc ;; arm64) compiler=aarch64-linux-gnu-gcc ;; *) compiler=$1-linux-gnu-gcc ;; esac
fi

# release prints the release of Debian that has a major version; none has 16.
release() { case $1 in 15) echo bookworm ;; 17) echo trixie ;; 18) echo forky ;; esac; }

# fetch MAJOR unpacks its headers, with package lists of their own.
fetch() {
	mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Identifier: Packages' 'Origin: Debian' 'Component: main' | head -n 1)
	[ -n "$mirror" ] || return 1
	new=$headers/$1.new
	rm -rf "$new"
	mkdir -p "$new/lists/partial" "$new/cache/archives/partial"
	echo "deb [arch=$machine signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $(release "$1") main" >"$new/sources.list"
	cat >"$new/apt.conf" <<-END
		Dir::Etc::SourceList "$new/sources.list";
		Dir::Etc::SourceParts "/dev/null";
		Dir::State::Lists "$new/lists";
		Dir::Cache "$new/cache";
		APT::Architecture "$machine";
		APT::Sandbox::User "root";
		Acquire::Languages "none";
		Acquire::IndexTargets::deb::DEP-11::DefaultEnabled "false";
	END
	export APT_CONFIG="$new/apt.conf"
	(cd "$new" && apt-get -qq update && apt-get -qq download "postgresql-server-dev-$1" && dpkg-deb -x ./*.deb .) >&2 || return 1
	unset APT_CONFIG
	rm -rf "$new/lists" "$new/cache" "$headers/$1"
	mv "$new" "$headers/$1"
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
	# No library is linked: one module serves glibc and musl.
	$compiler -std=gnu99 -O2 -Wall -Werror -fPIC -shared -nostdlib -Wl,--build-id=none -Wl,-z,now -I"$(include "$1")" -o "$2.new" source/*.c &&
		mv "$2.new" "$2"
}

for major in 15 17 18; do
	out=built/tripod_commits-$major-$machine.so
	if [ -f "$out" ] && [ -z "$(find source build.sh -type f -newer "$out")" ]; then continue; fi
	build "$major" "$out" || echo "tripod-guard will have no module for PostgreSQL $major: see above" >&2
done
