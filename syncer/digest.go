package syncer

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
)

// Digest identifies a set of objects in their versions: it is the XOR of SHA-256 over
// "NAMESPACE/NAME/VERSION" of each. Neither order nor history changes it, and a change costs
// two hashes. It finds what was lost or left behind; it does not withstand a forger.
type Digest [sha256.Size]byte

// Toggle adds an object that is not in the set, or removes one that is.
func (d *Digest) Toggle(key Key, version string) {
	sum := sha256.Sum256([]byte(key.Namespace + "/" + key.Name + "/" + version))
	subtle.XORBytes(d[:], d[:], sum[:])
}

// String is the digest in hexadecimal.
func (d Digest) String() string { return hex.EncodeToString(d[:]) }

// DigestAt is the digest of what a reader holds at a cursor; false while the reader has
// not caught up.
func (j *Journal) DigestAt(c Cursor) (Digest, bool) {
	return j.digest, c.phase == phaseFollowing && c.at == j.head
}
