#!/usr/bin/env bash
# as-root.sh PROGRAM [ARGUMENT...] runs a program as root, with the user's Go caches and toolbox.
# The files that it leaves there and in the checkout then belong to the user again.
# as-root.sh --ask PID asks for the password now, and keeps it valid until the process PID ends.
set -eu

if [ "$1" = --ask ]; then
	[ "$(id -u)" != 0 ] || exit 0
	sudo -n true 2>/dev/null || sudo -p "The lab needs root; compiling does not. Password for %u: " true
	while sleep 30 && kill -0 "$2" && sudo -n true; do :; done </dev/null >/dev/null 2>&1 &
	exit 0
fi
[ "$(id -u)" != 0 ] || exec "$@"

{ read -r GOCACHE && read -r GOMODCACHE && read -r GOPATH && read -r GOENV; } < <("${GO:-go}" env GOCACHE GOMODCACHE GOPATH GOENV)
export GOCACHE GOMODCACHE GOPATH GOENV
export TRIPOD_CACHE=${TRIPOD_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/tripod}
mkdir -p "$GOCACHE" "$GOMODCACHE" "$GOPATH/pkg/sumdb" "$TRIPOD_CACHE"
# shellcheck disable=SC2016 # expanded by root's shell
exec sudo --preserve-env env -u XDG_CACHE_HOME "PATH=$PATH" HOME=/root bash -c '
	start=$(($(date +%s) - 1))
	give_back() {
		find "$0" "$GOCACHE" "$GOMODCACHE" "$GOPATH/pkg/sumdb" -xdev -user root -newerct "@$start" -exec chown -h "$SUDO_UID:$SUDO_GID" {} +
	}
	trap give_back EXIT
	"$@"' "$(cd "$(dirname "$0")/../.." && pwd)" "$@"
