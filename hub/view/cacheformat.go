package view

import (
	"encoding/binary"
	"fmt"
	"net/url"
	"time"
	"unique"

	"google.golang.org/protobuf/encoding/protowire"

	"tripod.dev/tripod/hub/cryptfile"
	"tripod.dev/tripod/syncer"
)

// A collection's file is the magic, the wrapped key with its length, and frames of package
// cryptfile. The first frame is the heading. Then come every shard at its horizon, its past, and a
// mark; each later save appends the new events and a mark. Objects are stored parsed and
// packed, so loading decodes no JSON. A file with another magic is not read.
const (
	cacheMagic  = "tripod view 1\n"
	cacheSuffix = ".view"
)

// The first byte of a frame.
const (
	frameHeading byte = iota // JSON
	frameEvents              // cluster, horizon, then events; those at time 0 are the shard at its horizon
	frameMark                // JSON
)

// How an event goes on after its time and key.
const (
	deleted byte = iota
	withTraits
	withFormerTraits
)

type heading struct {
	Resource   syncer.Resource `json:"resource"`
	Began      time.Time       `json:"began"`
	Dictionary []byte          `json:"dictionary,omitempty"`
}

// mark says that the frames before it hold all that the member had heard at a time.
type mark struct {
	At time.Time `json:"at"`
	// Parts are by cluster; absent if they are those of the mark before.
	Parts map[string]savedPart `json:"parts,omitempty"`
}

type savedPart struct {
	ClusterVersion string `json:"clusterVersion,omitempty"`
	Whole          bool   `json:"whole,omitempty"`
	// AsOf is zero for a part that was fresh at the mark, or not whole.
	AsOf time.Time `json:"asOf,omitzero"`
	Gaps []gap     `json:"gaps,omitempty"`
}

// fileName is safe whatever an agent calls a resource.
func fileName(r syncer.Resource) string {
	return url.QueryEscape(r.Resource+"."+r.Version+"."+r.Group) + cacheSuffix
}

// encoder makes one frame of events.
type encoder struct {
	frame  []byte
	traits unique.Handle[traits]
}

func (e *encoder) begin(cluster string, horizon int64) {
	e.frame = binary.AppendVarint(protowire.AppendString(append(e.frame[:0], frameEvents), cluster), horizon)
	e.traits = unique.Handle[traits]{}
}

func (e *encoder) texts(texts ...string) {
	for _, text := range texts {
		e.frame = protowire.AppendString(e.frame, text)
	}
}

func (e *encoder) add(change event) {
	key, o := change.key(), change.after
	e.frame = binary.AppendVarint(e.frame, change.at)
	e.texts(key.Namespace, key.Name)
	switch {
	case o == nil:
		e.frame = append(e.frame, deleted)
		return
	case o.traits == e.traits:
		e.frame = append(e.frame, withFormerTraits)
	default:
		t := o.traits.Value()
		e.frame, e.traits = append(e.frame, withTraits), o.traits
		e.texts(string(t.labels), string(t.images), string(t.owners), string(t.conditions), t.status)
	}
	e.texts(o.source, string(o.selectable))
	for _, number := range []int64{o.created, int64(o.size), int64(o.versionAt)} {
		e.frame = binary.AppendVarint(e.frame, number)
	}
	e.frame = protowire.AppendBytes(e.frame, o.packed)
}

// decoder reads one frame of events. After an error it reads zeros.
type decoder struct {
	rest   []byte
	err    error
	traits unique.Handle[traits]
}

func (d *decoder) skip(n int) {
	if n <= 0 || n > len(d.rest) {
		d.rest, d.err = nil, fmt.Errorf("%w: a record in the cache file is truncated", cryptfile.ErrDamaged)
		return
	}
	d.rest = d.rest[n:]
}

func (d *decoder) number() int64 {
	number, n := binary.Varint(d.rest)
	d.skip(n)
	return number
}

func (d *decoder) bytes() []byte {
	value, n := protowire.ConsumeBytes(d.rest)
	d.skip(n)
	return value
}

func (d *decoder) text() string { return string(d.bytes()) }

// next returns an object that lacks cluster, packer and version, or nil for a deletion.
func (d *decoder) next() (at int64, key syncer.Key, o *object) {
	at, key = d.number(), syncer.Key{Namespace: d.text(), Name: d.text()}
	how := deleted
	if len(d.rest) > 0 {
		how = d.rest[0]
	}
	if d.skip(1); how == deleted {
		return at, key, nil
	}
	if how == withTraits {
		d.traits = unique.Make(traits{labels: pairs(d.text()), images: pairs(d.text()), owners: pairs(d.text()), conditions: pairs(d.text()), status: d.text()})
	}
	o = &object{
		key: key, traits: d.traits, source: d.text(), selectable: pairs(d.text()),
		created: d.number(), size: int32(d.number()), versionAt: int32(d.number()), packed: append([]byte(nil), d.bytes()...),
	}
	return at, key, o.arranged()
}
