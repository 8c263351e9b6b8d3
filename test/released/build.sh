#!/usr/bin/env bash
# build.sh COMMIT builds the four programs of a released commit into bin/released/COMMIT,
# from the repository's history. Programs that are there already stay.
set -euo pipefail
cd "$(dirname "$0")/../.."
commit=${1:?name a released commit, a folder of test/released}
out=$PWD/bin/released/$commit
[ ! -d "$out" ] || exit 0
git cat-file -e "$commit^{commit}" || { echo "the history lacks $commit: run git fetch --unshallow" >&2; exit 1; }
source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
git archive "$commit" | tar -x -C "$source"
# An old release would fetch PostgreSQL's headers with apt.
mkdir "$source/bin"
ln -s "$PWD/bin/headers" "$source/bin/headers"
cd "$source"
for module in failover/guard/postgresql/module failover/guard/internal/servermodule; do
	[ ! -x $module/build.sh ] || $module/build.sh
done
CGO_ENABLED=0 go build -trimpath -buildvcs=false -o "$out.partial/" \
	-ldflags "-s -w -X tripod.dev/tripod/hub.Version=$commit -X main.version=$commit" ./cmd/...
mv "$out.partial" "$out"
