package wal

import (
	"crypto/sha256"
	"fmt"
	"regexp"
)

var notInSlotNames = regexp.MustCompile(`[^a-z0-9]`)

// SlotOf names the replication slot in which a copy keeps log for its peer in a cluster.
func SlotOf(cluster string) string {
	digest := sha256.Sum256([]byte(cluster))
	return fmt.Sprintf("tripod_peer_%.40s_%x", notInSlotNames.ReplaceAllString(cluster, "_"), digest[:4])
}
