package delta

import (
	"bytes"
	"cmp"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Supersedes reports whether the directory of version next is newer than the current one and has
// other content. A nil version is older than all others.
func Supersedes(next, current *agentv1.DirectoryVersion) bool {
	order := cmp.Or(cmp.Compare(next.GetIncarnation(), current.GetIncarnation()), cmp.Compare(next.GetRevision(), current.GetRevision()))
	return order > 0 && !bytes.Equal(next.GetDigest(), current.GetDigest())
}
