// Package syncer moves objects from a Source through a Transform into a Sink
// and remembers, as a checkpoint of the source's own kind, how far it came.
//
// The package is pure: it knows no clock, network or log. A Journal holds the
// source side's objects once for any number of readers; each reader is a
// Cursor, so a slow reader costs no memory and is never dropped.
package syncer

import (
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Resource is one kind of object that a source serves.
type Resource struct {
	schema.GroupVersionResource
	Kind       string
	Singular   string
	Namespaced bool
	ShortNames []string
	Categories []string
}

// GroupVersionKind is the kind of the resource's objects.
func (r Resource) GroupVersionKind() schema.GroupVersionKind {
	return r.GroupVersion().WithKind(r.Kind)
}

// Key names an object within its resource and cluster.
type Key struct {
	Namespace, Name string
}

// Object is one object as a source holds it. Body is never modified after it
// was handed over: readers share it.
type Object struct {
	Key Key
	// Version is the source's resourceVersion; equal versions of a key are the
	// same object. Empty means unknown: then Body is compared.
	Version string
	// Body is the object's JSON, which the owner of a Journal may hold packed.
	Body []byte
	// Size is the length of a packed Body's JSON; a batch's limit counts it.
	Size int
	// Deprecated: use Body. A Journal treats JSON as it treats Body, and returns the field that it was given.
	JSON []byte
}

// Checkpoint is a position in a source's order of changes. It only grows.
type Checkpoint uint64

// Batch is a run of changes of one resource. A key is in Upserts or in Deletes,
// not in both.
//
// Begin..End frames a snapshot: at End the sink drops every object that it held
// before Begin and that was not upserted since. Between the two the old objects
// stay, so a reader of the sink never sees an empty resource in between.
type Batch struct {
	Begin, End bool
	Upserts    []Object
	Deletes    []Key
	// Deleted are the last states of the Deletes, from a source that knows them.
	Deleted []Object
	// Checkpoint is set by a source that numbers its changes.
	Checkpoint Checkpoint
}

// Limit bounds one batch. The first object is always taken, whatever its size.
type Limit struct {
	Objects int
	Bytes   int
}

// Source yields what has changed since a checkpoint. C is the source's own kind of
// checkpoint: a Journal's Cursor, a resource version, an offset in a file. The zero C asks
// for a snapshot, and so does a checkpoint that the source has forgotten.
type Source[C any] interface {
	// Read returns the batch after a checkpoint, and the checkpoint behind the batch; ok is
	// false when there is nothing to say. A source may wait for a change.
	Read(from C, limit Limit) (batch Batch, next C, ok bool, err error)
}

// Sink takes batches in order. An error means that the batch counts as not taken.
type Sink interface {
	Put(Batch) error
}

// Transform cuts an object down, in place, to what a sink should get; false
// leaves the object out.
type Transform[T any] func(object T) bool

// Chain applies transforms in order until one leaves the object out.
func Chain[T any](transforms ...Transform[T]) Transform[T] {
	return func(object T) bool {
		for _, transform := range transforms {
			if !transform(object) {
				return false
			}
		}
		return true
	}
}

// Step moves one batch from source to sink. The returned checkpoint is behind the
// batch only if the sink took it: after an error the same batch is due again.
func Step[C any](source Source[C], from C, limit Limit, sink Sink) (next C, moved bool, err error) {
	batch, next, ok, err := source.Read(from, limit)
	if err == nil && ok {
		err = sink.Put(batch)
	}
	if err != nil {
		return from, false, err
	}
	return next, ok, nil
}

// Drain moves batches until the source has nothing to say, or something fails. save is
// given each checkpoint after the sink has taken its batch, so a Drain from the last
// checkpoint that was saved loses nothing, and repeats one batch at most.
func Drain[C any](source Source[C], from C, limit Limit, sink Sink, save func(C) error) error {
	for {
		next, moved, err := Step(source, from, limit, sink)
		if err != nil || !moved {
			return err
		}
		if err := save(next); err != nil {
			return err
		}
		from = next
	}
}
