# shellcheck shell=sh
# The build scripts of the guard's modules source this file. Their argument, if any, is the Go architecture to compile for.
case $(uname -m) in x86_64) native=amd64 ;; aarch64) native=arm64 ;; *) native=$(uname -m) ;; esac
machine=${1:-$native}
case $machine in "$native") compiler=gcc ;; amd64) compiler=x86_64-linux-gnu-gcc ;; arm64) compiler=aarch64-linux-gnu-gcc ;; *) compiler=$machine-linux-gnu-gcc ;; esac

# is_current FILE succeeds if no source is newer than the file.
is_current() { [ -f "$1" ] && [ -z "$(find source build.sh -type f -newer "$1")" ]; }

# compile FILE [FLAG...] compiles source/. It links no library, so that one module serves glibc and musl.
compile() {
	file=$1
	shift
	$compiler -std=gnu99 -O2 -Wall -Werror -fPIC -shared -nostdlib -Wl,--build-id=none -Wl,-z,now "$@" -o "$file.new" source/*.c && mv "$file.new" "$file"
}
