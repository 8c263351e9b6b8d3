#!/bin/sh
# Checks shortlease.pml exhaustively with Spin. Each planted bug must violate an assertion.
set -eu
model=$(cd "$(dirname "$0")" && pwd)/shortlease.pml
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cp "$model" .

# check ERRORS [-DNAME...] requires that many violations, and a complete search if there is none.
check() {
	errors=$1
	shift
	spin "$@" -run -m1000000 shortlease.pml >result
	if ! grep -q "errors: $errors\$" result || grep -q 'too small' result || { [ "$errors" = 1 ] && ! grep -q 'assertion violated' result; }; then
		cat result
		echo "FAIL shortlease.pml $*" >&2
		exit 1
	fi
	echo "ok shortlease.pml $*: $errors violations,$(grep 'states, stored' result | tr -s ' ')"
}

check 0
check 0 -DSTALLS
check 1 -DBUG_RESUME_FOR_ANY_ANSWER
check 1 -DBUG_COUNT_FROM_ANSWER
check 1 -DSTALLS -DBUG_KILL_EARLY
check 1 -DSTALLS -DBUG_SUSPECT_EARLY
