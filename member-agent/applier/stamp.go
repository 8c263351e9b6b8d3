package applier

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// An object says which revision it was rendered from, so that an agent that has just started
// does not set it back on the word of a hub member that lags. Everybody who may edit the object
// can write a revision, so the agent believes only a stamp that it has sealed. An earlier seal
// that is put back names an earlier revision, and holds up nothing.
const annotationSeal = "tripod.dev/seal"

// stamp says what an order or an object was rendered from.
type stamp struct {
	seen Seen
	// version is the template's; 0 in a whole state and for a burial.
	version   int64
	content   uint64
	placement string
}

// before is true when the decision or the template is an older one. Of two placements that hand a
// template over, the heir's decision need not be the later one.
func (s stamp) before(other stamp) bool {
	if s.seen.Incarnation != other.seen.Incarnation || s.version == 0 || other.version == 0 {
		return s.seen.Before(other.seen)
	}
	return s.version < other.version && s.content != other.content || s.placement == other.placement && s.seen.Before(other.seen)
}

// newest is the stamp in one number, for people.
func (s stamp) newest() int64 { return max(s.seen.Revision, s.version) }

// stampOf reads what an object says that it was rendered from.
func stampOf(obj *unstructured.Unstructured) stamp {
	annotations := obj.GetAnnotations()
	incarnation, _ := strconv.ParseUint(annotations[v1alpha1.AnnotationIncarnation], 10, 64)
	revision, _ := strconv.ParseInt(annotations[v1alpha1.AnnotationRevision], 10, 64)
	version, _ := strconv.ParseInt(annotations[v1alpha1.AnnotationTemplateVersion], 10, 64)
	content, _ := strconv.ParseUint(annotations[v1alpha1.AnnotationTemplateDigest], 16, 64)
	return stamp{Seen{incarnation, revision}, version, content, annotations[v1alpha1.AnnotationPlacement]}
}

// believedStamp is zero unless the stamp is sealed.
func believedStamp(obj *unstructured.Unstructured, key []byte) stamp {
	if !hmac.Equal([]byte(obj.GetAnnotations()[annotationSeal]), []byte(sealOf(obj, key))) {
		return stamp{}
	}
	return stampOf(obj)
}

// sealStamp adds the template's version, if any, to the stamp that the hub has rendered.
func sealStamp(obj *unstructured.Unstructured, version int64, key []byte) {
	if version != 0 {
		obj.SetAnnotations(labels.Merge(obj.GetAnnotations(), labels.Set{v1alpha1.AnnotationTemplateVersion: strconv.FormatInt(version, 10)}))
	}
	obj.SetAnnotations(labels.Merge(obj.GetAnnotations(), labels.Set{annotationSeal: sealOf(obj, key)}))
}

func sealOf(obj *unstructured.Unstructured, key []byte) string {
	mac, at := hmac.New(sha256.New, key), stampOf(obj)
	mac.Write(fmt.Appendf(nil, "%s/%s/%s/%d/%d/%d/%s", obj.GroupVersionKind().GroupKind(), obj.GetNamespace(), obj.GetName(),
		at.seen.Incarnation, at.seen.Revision, at.version, templateUID(obj)))
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

func templateUID(obj *unstructured.Unstructured) string {
	return obj.GetAnnotations()[v1alpha1.AnnotationTemplateUID]
}
