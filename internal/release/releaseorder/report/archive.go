package report

import (
	"context"
	"fmt"
	"regexp"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover/evidence"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/evidencestore"
	"tripod.dev/tripod/internal/release/releaseorder"
)

// The last ConfigMap of an archive has the signed head, so that the report of a deleted order can be verified.
const (
	annotationHead      = "tripod.dev/evidence-head"
	annotationSignature = "tripod.dev/evidence-signature"
)

var archiveName = regexp.MustCompile(`^release-evidence-([^.]+)\.([^.]+)\.[^.]+(\.part-[0-9]+)?$`)

// OrderOf returns the order whose report a ConfigMap in tripod-system holds. It returns false for any other name.
func OrderOf(configMap string) (types.NamespacedName, bool) {
	match := archiveName.FindStringSubmatch(configMap)
	if match == nil {
		return types.NamespacedName{}, false
	}
	return types.NamespacedName{Namespace: match[1], Name: match[2]}, true
}

func chainOf(order *v1alpha1.ReleaseOrder) string {
	return releaseorder.ResourceName(order) + "/" + string(order.UID)
}

// archiveOf returns an order's archive, whose parts get the given annotations. It is outside the order's namespace, so
// that a team cannot delete its own report.
func archiveOf(hub client.Reader, order *v1alpha1.ReleaseOrder, annotations map[string]string) evidencestore.Archive {
	return func(ctx context.Context, number int) (*corev1.ConfigMap, error) {
		name := fmt.Sprintf("release-evidence-%s.%s.%s", order.Namespace, order.Name, order.UID)
		if number > 1 {
			name += fmt.Sprintf(".part-%d", number)
		}
		part := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: evidence.Namespace, Name: name}}
		if err := hub.Get(ctx, client.ObjectKeyFromObject(part), part); client.IgnoreNotFound(err) != nil {
			return nil, fmt.Errorf("cannot read the archived report of ReleaseOrder %s/%s: %w", order.Namespace, order.Name, err)
		}
		part.Annotations = labels.Merge(part.Annotations, annotations)
		return part, nil
	}
}
