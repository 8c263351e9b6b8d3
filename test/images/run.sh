#!/usr/bin/env bash
# run.sh COMMAND... runs a command with cosign, crane and docker-registry on its PATH, in a network namespace that has only a
# loopback interface, so that cosign cannot reach a transparency log. A missing binary comes from conda-forge or Debian.
set -eu
cosign_version=3.0.4
cache=${TRIPOD_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/tripod}/images-$cosign_version
PATH=$cache/cosign/bin:$cache/crane/bin:$cache/registry/usr/bin:$PATH:/usr/sbin

for package in "cosign=$cosign_version" crane; do
	tool=${package%=*}
	! command -v "$tool" >/dev/null || continue
	client=$(command -v micromamba || command -v mamba || command -v conda) ||
		{ echo "Put $package on the PATH, or install micromamba, mamba or conda." >&2; exit 1; }
	"$client" create --quiet --yes --prefix "$cache/$tool" --override-channels --channel conda-forge "$package" >&2
done
if ! command -v docker-registry >/dev/null; then
	(cd "$(dirname "$0")/../.." && go run ./test/toolbox unpack registry "$(go env GOARCH)" "$cache/registry") >&2
fi
# kube-apiserver needs a default route to choose its advertised address.
exec unshare --map-root-user --net sh -ec 'ip link set lo up; ip address add 192.0.2.1/32 dev lo; ip route add default dev lo; exec "$@"' sh "$@"
