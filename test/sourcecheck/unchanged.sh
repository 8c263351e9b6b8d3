#!/usr/bin/env bash
# unchanged.sh TARGET... runs each generator's make target, and fails at the first one that changes, adds or deletes a file
# anywhere in the tree. It compares the tree before and after, so uncommitted work does not count.
set -euo pipefail
export LC_ALL=C
cd "$(dirname "$0")/../.."

# snapshot prints the checksum and name of each file that differs from the index.
snapshot() {
	git ls-files -z --modified --others --exclude-standard | while IFS= read -r -d '' file; do
		if [ -f "$file" ]; then sha256sum -- "$file"; else echo "deleted  $file"; fi
	done | sort -u
}

before=$(snapshot)
for target; do
	echo "checking $target"
	"${MAKE:-make}" --silent --no-print-directory "$target" PRECHECK=1
	after=$(snapshot)
	[ "$before" = "$after" ] && continue
	printf '%s\n' "$before" "$after" | sort | uniq -u | sed -n 's/^[^ ]*  \(.*\)/\1 was stale/p' | sort -u >&2
	echo "\`make $target\` has regenerated these files. Run \`make generate\`, and commit the result." >&2
	exit 1
done
