#!/bin/sh
# unpack.sh NAME PROGRAMS PACKAGE... unpacks Debian 13's packages with their libraries into
# /var/cache/tripod/NAME, once, and prints that directory. Nothing is installed: the machine may be
# a Debian 12. PROGRAMS are patterns, relative to the directory, of the binaries that shall run from
# there. Needs patchelf.
set -eu
root=/var/cache/tripod/$1
programs=$2
shift 2

# The libraries of PostgreSQL's just-in-time compiler, and what only installation scripts need.
unwanted='^(libllvm|libz3|locales|debconf|cdebconf|perl|libperl|libconfig|postgresql(-client)?-common|ssl-cert|tzdata|libc-bin|libc-l10n)'

fetch() {
	new=$root.new
	rm -rf "$new"
	mkdir -p "$new/apt/lists/partial" "$new/apt/cache/archives/partial"
	cd "$new/apt"
	mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Identifier: Packages' 'Origin: Debian' 'Component: main' | head -n 1)
	echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main" >sources.list
	cat >apt.conf <<-END
		Dir::Etc::SourceList "$PWD/sources.list";
		Dir::Etc::SourceParts "/dev/null";
		Dir::State::Lists "$PWD/lists";
		Dir::State::Status "/dev/null";
		Dir::Cache "$PWD/cache";
		APT::Sandbox::User "root";
		Acquire::Languages "none";
	END
	export APT_CONFIG="$PWD/apt.conf"
	apt-get -qq update
	libraries=$(apt-cache depends --important "$@" | awk '/Depends: (z?lib)/ {print $2}' | grep -Ev "$unwanted" || true)
	# shellcheck disable=SC2046,SC2086 # lists of words
	apt-get -qq download "$@" $([ -z "$libraries" ] || apt-cache depends --important --recurse $libraries | grep -E '^z?lib' | grep -Ev "$unwanted")
	for package in ./*.deb; do dpkg-deb -x "$package" "$new"; done
	cd "$new"
	rm -rf apt usr/lib/postgresql/*/lib/llvmjit* usr/lib/postgresql/*/lib/bitcode
	for program in $programs; do
		loader=$(find usr/lib/*-linux-gnu -maxdepth 1 -name 'ld-linux*')
		patchelf --set-interpreter "$root/$loader" "$program"
		patchelf --force-rpath --set-rpath "$root/$(dirname "$loader")" "$program"
	done
	mv "$new" "$root"
}

[ -d "$root" ] || (fetch "$@") >&2
echo "$root"
