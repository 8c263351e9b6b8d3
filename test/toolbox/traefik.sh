#!/usr/bin/env bash
# traefik.sh FILE provides the pinned Traefik as FILE: from the cache, from the PATH, or from conda-forge.
# If none of them has it, the script says what will be omitted. That is an error only with CI=true.
set -eu
version=3.7.1
target=$1
cache=${TRIPOD_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/tripod}/toolbox-traefik-$version

matches() { "$1" version 2>/dev/null | grep -Eq "^Version: +v?${version%.*}\."; }

download() {
	for client in micromamba mamba conda; do
		command -v $client >/dev/null || continue
		echo "installing Traefik $version from conda-forge with $client"
		mkdir -p "$cache"
		work=$(mktemp -d "$cache/download.XXXXXX")
		CONDA_PKGS_DIRS=$work/packages $client create --quiet --yes --prefix "$work/env" --override-channels --channel conda-forge "traefik=$version" &&
			cp "$work/env/bin/traefik" "$work/" && mv "$work/traefik" "$cache/"
		rm -rf "$work"
		[ ! -x "$cache/traefik" ] || return 0
	done >&2
	return 1
}

if [ -x "$cache/traefik" ]; then
	source=$cache/traefik
elif matches "$target"; then
	exit 0
elif matches traefik; then
	source=$(command -v traefik)
elif download; then
	source=$cache/traefik
else
	echo "Traefik ${version%.*} is not available. Put it on the PATH, or install micromamba, mamba or conda, which download it from conda-forge." >&2
	[ "${CI:-}" != true ] || exit 1
	echo "Without it, the demo sends no API requests through gateways, and the tests that need a gateway are skipped." >&2
	exit 0
fi
cmp -s "$source" "$target" || install -D "$source" "$target"
