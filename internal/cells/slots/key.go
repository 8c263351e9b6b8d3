package slots

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
)

// Scheme maps keys to slots. The guard's SQL implements the same function.
type Scheme struct {
	Hashed bool  `json:"hashed,omitempty"`
	Slots  int32 `json:"slots"`
	// Pinned key number i has the slot Slots + i. A numeric key is written without a plus sign or leading zeros.
	Pinned []string `json:"pinned,omitempty"`
}

// Slot returns the slot of a key.
func (s Scheme) Slot(key string) (int32, error) {
	var number int64
	if s.Hashed {
		sum := sha256.Sum256([]byte(key))
		number = int64(binary.BigEndian.Uint32(sum[:]))
	} else {
		var err error
		if number, err = strconv.ParseInt(key, 10, 64); err != nil {
			return 0, fmt.Errorf("key %q is not a 64-bit integer, which a KeySpace with keyType Numeric requires", key)
		}
		key = strconv.FormatInt(number, 10)
	}
	if i := slices.Index(s.Pinned, key); i >= 0 {
		return s.Slots + int32(i), nil
	}
	slot := int32(number % int64(s.Slots))
	return max(slot, -slot), nil
}

// Unpinned returns the scheme without pinned keys.
func (s Scheme) Unpinned() Scheme { return Scheme{Hashed: s.Hashed, Slots: s.Slots} }

// Ordinary returns all slots except those of pinned keys.
func (s Scheme) Ordinary() Set { return Set{{0, s.Slots - 1}} }
