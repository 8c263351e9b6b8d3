package archive

import (
	"bytes"
	"errors"

	"filippo.io/age"

	"tripod.dev/tripod/hub/api/textfile"
)

// Key encrypts an archive. It is an X25519 identity of age, so age-keygen can create it, and age can decrypt the files
// that Tripod writes itself. pgBackRest uses the same text as its passphrase.
type Key string

// KeyField is the key of the Secret in which a BackupPolicy finds its Key.
const KeyField = "key"

// NewKey generates a key.
func NewKey() (Key, error) {
	identity, err := age.GenerateX25519Identity() //nolint:staticcheck // Released archivers and Debian's age accept only this kind of key.
	if err != nil {
		return "", err
	}
	return Key(identity.String()), nil
}

// Recipient returns the public key, which `age-keygen -y` also prints. It is empty for an invalid key.
func (k Key) Recipient() string {
	identity, err := age.ParseX25519Identity(string(k))
	if err != nil {
		return ""
	}
	return identity.Recipient().String()
}

// ParseKey reads a key file, which may have comments like those of age-keygen.
func ParseKey(text []byte) (Key, error) {
	identities, err := age.ParseIdentities(bytes.NewReader(bytes.TrimSpace(textfile.Plain(text))))
	if err == nil && len(identities) == 1 {
		if identity, ok := identities[0].(*age.X25519Identity); ok {
			return Key(identity.String()), nil
		}
	}
	// The parser's error may quote the key.
	return "", errors.New("an archive key is exactly one line that starts with AGE-SECRET-KEY-1")
}
