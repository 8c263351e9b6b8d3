package catalog

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// KindClusterScoped is the state of a kind that cannot be placed. Most cluster-scoped kinds now can, and are KindServed.
//
// Deprecated: use KindNotPlaceable.
const KindClusterScoped = KindNotPlaceable

// Topic is what an Event is about.
//
// Deprecated: use the type of Event.Object.
type Topic int

// These are the topics. An event about any other object has none of them.
//
// Deprecated: use the type of Event.Object.
const (
	TopicPlacement Topic = iota
	TopicCluster
	TopicTombstone
	TopicTemplate
	TopicKind
	topicOther
)

// withDeprecatedFields derives the deprecated fields from Object.
func (e Event) withDeprecatedFields() Event {
	if o, ok := e.Object.(metav1.Object); ok {
		e.Namespace, e.Name = o.GetNamespace(), o.GetName()
	}
	switch o := e.Object.(type) {
	case *v1alpha1.Placement:
		e.Topic = TopicPlacement
	case *v1alpha1.Cluster:
		e.Topic = TopicCluster
	case *v1alpha1.Tombstone:
		e.Topic = TopicTombstone
	case *unstructured.Unstructured:
		e.Topic, e.Kind = TopicTemplate, o.GetKind()
	case schema.GroupVersionKind:
		e.Topic, e.Kind = TopicKind, o.Kind
	default:
		e.Topic = topicOther
	}
	return e
}
