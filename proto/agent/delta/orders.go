package delta

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// ID is an object whatever the version of its API.
type ID struct{ Group, Kind, Namespace, Name string }

// IDOf is the object that a key names.
func IDOf(key *agentv1.ObjectKey) ID {
	group, _, grouped := strings.Cut(key.GetApiVersion(), "/")
	if !grouped {
		group = ""
	}
	return ID{group, key.GetKind(), key.GetNamespace(), key.GetName()}
}

// Key names the object, in no particular version.
func (id ID) Key() *agentv1.ObjectKey {
	return &agentv1.ObjectKey{ApiVersion: id.Group + "/", Kind: id.Kind, Namespace: id.Namespace, Name: id.Name}
}

// Buckets is the number of parts in which two sets of orders are compared. A difference in one
// object costs a thousandth of the whole.
const Buckets = 1024

// Bucket is the part that the object is in.
func (id ID) Bucket() uint32 {
	return crc32.ChecksumIEEE([]byte(id.Kind+"/"+id.Namespace+"/"+id.Name)) % Buckets
}

// Order is a DesiredObject, a Burial or a DesiredLeft.
type Order interface {
	proto.Message
	GetKey() *agentv1.ObjectKey
	GetRevision() int64
}

// Add puts an order into a state.
func Add(state *agentv1.DesiredState, order Order) {
	switch o := order.(type) {
	case *agentv1.DesiredObject:
		state.Objects = append(state.Objects, o)
	case *agentv1.Burial:
		state.Burials = append(state.Burials, o)
	case *agentv1.DesiredLeft:
		state.Left = append(state.Left, o)
	}
}

// Orders are all of a state.
func Orders(state *agentv1.DesiredState) []Order {
	var all []Order
	for _, o := range state.GetObjects() {
		all = append(all, o)
	}
	for _, o := range state.GetBurials() {
		all = append(all, o)
	}
	for _, o := range state.GetLeft() {
		all = append(all, o)
	}
	return all
}

// Hash is that of an order of an incarnation. It names its fields, because protobuf promises no
// equal bytes across builds; a field that a later version adds must stay out of it.
func Hash(incarnation uint64, order Order) uint64 {
	h := sha256.New()
	text := fmt.Appendf(nil, "%d %q %d ", incarnation, IDOf(order.GetKey()), order.GetRevision())
	switch o := order.(type) {
	case *agentv1.DesiredObject:
		h.Write(o.GetManifest())
		text = fmt.Appendln(text, o.GetPlacement(), o.GetNamespaceUid(), o.GetNamespaceLabels(), o.GetJudged(), o.GetReplaces())
	case *agentv1.Burial:
		text = fmt.Appendln(text, o.GetTombstone(), o.GetData(), o.GetNamespaceUid())
	case *agentv1.DesiredLeft:
		text = fmt.Appendln(text, o.GetPlacement())
	}
	h.Write(text)
	return binary.BigEndian.Uint64(h.Sum(nil))
}

// Digest covers a set of orders, and follows a change of one at the cost of one. The zero value
// is the empty set's. It is not safe for concurrent use.
type Digest struct {
	hashes  map[ID]uint64
	buckets [Buckets]uint64
	sum     uint64
}

// Set notes the hash of an object's order, 0 for none, and says whether that is a change.
func (d *Digest) Set(id ID, hash uint64) bool {
	change := hash - d.hashes[id]
	d.buckets[id.Bucket()] += change
	d.sum += change
	if d.hashes == nil {
		d.hashes = map[ID]uint64{}
	}
	if d.hashes[id] = hash; hash == 0 {
		delete(d.hashes, id)
	}
	return change != 0
}

// Sum is the same for equal sets.
func (d *Digest) Sum() uint64 { return d.sum }

// Sums are those of the buckets.
func (d *Digest) Sums() []uint64 { return slices.Clone(d.buckets[:]) }

// Reset empties buckets, and returns the objects that were in them.
func (d *Digest) Reset(buckets []uint32) (dropped []ID) {
	if len(buckets) == 0 {
		return nil
	}
	var reset [Buckets]bool
	for _, bucket := range buckets {
		reset[bucket%Buckets] = true
	}
	for id := range d.hashes {
		if reset[id.Bucket()] {
			d.Set(id, 0)
			dropped = append(dropped, id)
		}
	}
	return dropped
}

// Has is true for an object with an order in the set.
func (d *Digest) Has(id ID) bool { return d.hashes[id] != 0 }
