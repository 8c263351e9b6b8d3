#!/bin/sh
# Prints the folder with the programs of PostgreSQL 17, from Debian 13's packages. They are
# unpacked once, with their libraries, and are not installed: the machine may be a Debian 12.
# Needs patchelf.
set -eu
root=/var/cache/tripod/postgresql-17
programs=$root/usr/lib/postgresql/17/bin

# The libraries of the just-in-time compiler, and what only installation scripts need.
unwanted='^(libllvm|libz3|locales|debconf|cdebconf|perl|libperl|postgresql(-client)?-common|ssl-cert|tzdata|libc-bin|libc-l10n)'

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
	libraries=$(apt-cache depends --important postgresql-17 postgresql-client-17 | awk '/Depends: (z?lib)/ {print $2}' | grep -Ev "$unwanted")
	# shellcheck disable=SC2046,SC2086 # lists of words
	apt-get -qq download postgresql-17 postgresql-client-17 $(apt-cache depends --important --recurse $libraries | grep -E '^z?lib' | grep -Ev "$unwanted")
	for package in ./*.deb; do dpkg-deb -x "$package" "$new"; done
	cd "$new"
	rm -rf apt usr/lib/postgresql/17/lib/llvmjit* usr/lib/postgresql/17/lib/bitcode
	loader=$(find usr/lib/*-linux-gnu -maxdepth 1 -name 'ld-linux*')
	for program in usr/lib/postgresql/17/bin/*; do
		patchelf --set-interpreter "$root/$loader" "$program"
		patchelf --force-rpath --set-rpath "$root/$(dirname "$loader")" "$program"
	done
	mv "$new" "$root"
}

[ -d "$programs" ] || (fetch) >&2
echo "$programs"
