package view

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unique"

	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"

	"tripod.dev/tripod/syncer"
	"tripod.dev/tripod/syncer/pack"
	"tripod.dev/tripod/syncer/rawjson"
)

// ClusterName is the annotation that names an object's cluster, and the label
// that selectors may use for it although no object carries it.
const ClusterName = "tripod.dev/cluster"

// versionDigits is the width of every resourceVersion of a view, so that one
// can be written over another in place.
const versionDigits = 19

// object is one object of one cluster. It never changes after it was indexed.
type object struct {
	cluster string
	key     syncer.Key
	traits  unique.Handle[traits]
	// created is in seconds since 1970; 0 if the object does not say.
	created int64
	// selectable are the kind's own field labels; see fields.go.
	selectable pairs
	// node is the field label fieldNode.
	node string
	// source tells one state of the object from another: the member's uid and
	// resourceVersion, and the length of what it sent.
	source string
	// version is the view's.
	version uint64
	// packed is size bytes of JSON with the annotation, and with room for the version at
	// versionAt.
	packed          []byte
	packer          *pack.Packer
	size, versionAt int32
}

var blankVersion = rawjson.Quote(strings.Repeat("0", versionDigits))

// parse reads an agent's JSON and keeps nothing of its memory. The version is set later.
func parse(cluster string, resource syncer.Resource, packer *pack.Packer, raw []byte) (*object, error) {
	top, err := rawjson.Parse(raw)
	if err != nil {
		return nil, fmt.Errorf("cannot decode an object of %s: %w", resource.Resource, err)
	}
	metadata := top.Child("metadata")
	parsed := map[string]rawjson.Object{"spec": top.Child("spec"), "status": top.Child("status")}
	o := &object{
		cluster: cluster, packer: packer, selectable: selectableOf(fieldLabels[resource.GroupResource()], top, parsed),
		key:    syncer.Key{Namespace: metadata.Text("namespace"), Name: metadata.Text("name")},
		source: metadata.Text("uid") + "/" + metadata.Text("resourceVersion") + "/" + strconv.Itoa(len(raw)),
	}
	if o.key.Name == "" {
		return nil, fmt.Errorf("an object of resource %s that a cluster reported has no name", resource.Resource)
	}
	own, annotations := metadata.Child("labels"), metadata.Child("annotations")
	if !wellTyped(metadata, own, annotations) {
		return nil, fmt.Errorf("the metadata of %s %q has a value of the wrong type", resource.Resource, o.key.Name)
	}
	o.traits = unique.Make(traitsOf(resource.GroupResource(), metadata, parsed["spec"], parsed["status"]))
	if created, err := time.Parse(time.RFC3339, metadata.Text("creationTimestamp")); err == nil {
		o.created = created.Unix()
	}
	annotations.Set(ClusterName, rawjson.Quote(cluster))
	metadata.Set("annotations", annotations.Encode())
	o.pack(resource, top, metadata)
	return o.arranged(), nil
}

const fieldNode = "spec.nodeName"

// arranged lays an object's texts out for a search, whose time is that of its cache misses.
// Objects share their namespace's and their node's name, and the other texts are neighbours.
func (o *object) arranged() *object {
	node, _ := o.selectable.lookup(fieldNode)
	o.key.Namespace, o.node = unique.Make(o.key.Namespace).Value(), unique.Make(node).Value()
	name, selectable := len(o.key.Name), len(o.selectable)
	texts := o.key.Name + string(o.selectable) + o.source
	o.key.Name, o.selectable, o.source = texts[:name], pairs(texts[name:][:selectable]), texts[name+selectable:]
	return o
}

// metadataKinds are the JSON types of the metadata that the view reads, by their first byte.
var metadataKinds = map[string]byte{"namespace": '"', "uid": '"', "resourceVersion": '"', "labels": '{', "annotations": '{'}

// wellTyped is false for metadata at which a client would give up a whole list.
func wellTyped(metadata, own, annotations rawjson.Object) bool {
	isNot := func(field rawjson.Field, kind byte) bool {
		return field.Value[0] != kind && string(field.Value) != "null"
	}
	for _, field := range metadata {
		if kind, ok := metadataKinds[field.Name]; ok && isNot(field, kind) {
			return false
		}
	}
	noString := func(field rawjson.Field) bool { return isNot(field, '"') }
	return !slices.ContainsFunc(own, noString) && !slices.ContainsFunc(annotations, noString)
}

// pack writes the object with its version first, at a known place.
func (o *object) pack(resource syncer.Resource, top, metadata rawjson.Object) {
	metadata.Delete("resourceVersion")
	metadata = slices.Insert(metadata, 0, rawjson.Field{Name: "resourceVersion", Value: blankVersion})
	kind, apiVersion := rawjson.Quote(resource.Kind), rawjson.Quote(resource.GroupVersion().String())
	top.Delete("kind", "apiVersion", "metadata")
	text := append(rawjson.Object{
		{Name: "kind", Value: kind}, {Name: "apiVersion", Value: apiVersion}, {Name: "metadata", Value: metadata.Encode()},
	}, top...).Encode()
	o.versionAt = int32(len(`{"kind":,"apiVersion":,"metadata":{"resourceVersion":"`) + len(kind) + len(apiVersion))
	o.size, o.packed = int32(len(text)), o.packer.Pack(text)
}

// json unpacks the object, into buffer if it fits.
func (o *object) json(buffer []byte) []byte {
	text := o.packer.Unpack(buffer, o.packed)
	var digits [versionDigits]byte
	copy(text[o.versionAt:], strconv.AppendUint(digits[:0], o.version, 10))
	return text
}

// as is the object's JSON in a form other than a table, in buffer if it fits.
func (o *object) as(f form, buffer []byte) []byte {
	text := o.json(buffer)
	if f != formMetadata {
		return text
	}
	top, _ := rawjson.Parse(text) // parse has checked the text
	metadata := bytes.Clone(top.Get("metadata"))
	return fmt.Appendf(text[:0], `{"kind":"PartialObjectMetadata","apiVersion":"meta.k8s.io/v1","metadata":%s}`, metadata)
}

// at is a copy of the object with another version: what a DELETED event shows.
func (o *object) at(version uint64) *object {
	c := *o
	c.version = version
	return &c
}

// sourceParts are the uid and the resourceVersion that the object has in its cluster.
func (o *object) sourceParts() (uid, version string) {
	uid, rest, _ := strings.Cut(o.source, "/")
	return uid, rest[:strings.LastIndexByte(rest, '/')]
}

// same reports whether two objects of one name are one state, read in one way. An object from
// the disk may have been read by another release.
func (o *object) same(other *object) bool {
	return o.source == other.source && o.traits == other.traits && o.selectable == other.selectable
}

// less orders by namespace, then name.
func less(a, b *object) bool {
	if a.key.Namespace != b.key.Namespace {
		return a.key.Namespace < b.key.Namespace
	}
	return a.key.Name < b.key.Name
}

// objectLabels are the object's labels and its cluster's name.
type objectLabels struct{ *object }

var _ labels.Labels = objectLabels{}

// Has implements labels.Labels.
func (l objectLabels) Has(label string) bool {
	_, ok := l.Lookup(label)
	return ok
}

// Get implements labels.Labels.
func (l objectLabels) Get(label string) string {
	value, _ := l.Lookup(label)
	return value
}

// Lookup implements labels.Labels.
func (l objectLabels) Lookup(label string) (string, bool) {
	if label == ClusterName {
		return l.cluster, true
	}
	return l.labels().lookup(label)
}

// objectFields are the values of the field labels that the object can be selected by.
type objectFields struct{ *object }

var _ fields.Fields = objectFields{}

// Has implements fields.Fields.
func (f objectFields) Has(field string) bool {
	switch field {
	case "metadata.name", "metadata.namespace", "metadata.cluster":
		return true
	}
	_, ok := f.selectable.lookup(field)
	return ok
}

// Get implements fields.Fields.
func (f objectFields) Get(field string) string {
	switch field {
	case "metadata.name":
		return f.key.Name
	case "metadata.namespace":
		return f.key.Namespace
	case "metadata.cluster":
		return f.cluster
	}
	if field == fieldNode && f.node != "" {
		return f.node
	}
	value, _ := f.selectable.lookup(field)
	return value
}
