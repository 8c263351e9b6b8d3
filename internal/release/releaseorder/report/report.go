// Package report writes, reads and verifies the signed, hash-chained report of a ReleaseOrder.
package report

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"path"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover/evidence"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/evidencestore"
	"tripod.dev/tripod/internal/release/releaseorder"
)

// Report is the JSON file that an auditor keeps.
type Report struct {
	// Chain is the order's resource name, a slash and the order's UID.
	Chain string `json:"chain"`
	// Head is the hash of the last record.
	Head string `json:"head"`
	// Signature is the hub's signature of Chain and Head, in base64.
	Signature string            `json:"signature"`
	Records   []evidence.Record `json:"records"`
}

// Read returns the report up to the head in the given status, without verifying it. c must not read from a cache.
func Read(ctx context.Context, c client.Reader, order *v1alpha1.ReleaseOrder) (Report, error) {
	status := order.Status.Evidence
	recent, err := evidence.Decode([]byte(status.Recent))
	if err != nil {
		return Report{}, fmt.Errorf("the records in the status of ReleaseOrder %s/%s are unreadable: %w", order.Namespace, order.Name, err)
	}
	archived, _, err := archiveOf(c, order, nil).Read(ctx)
	if err != nil {
		return Report{}, err
	}
	// The archive may have grown since the status was read.
	archived = archived[:min(len(archived), max(0, int(status.Records)-len(recent)))]
	return Report{Chain: chainOf(order), Head: status.Head, Signature: status.Signature, Records: append(archived, recent...)}, nil
}

// ReadArchived returns the report of a deleted order, without verifying it. The error is NotFound if there is none.
func ReadArchived(ctx context.Context, c client.Reader, order types.NamespacedName, uid types.UID) (Report, error) {
	deleted := &v1alpha1.ReleaseOrder{ObjectMeta: metav1.ObjectMeta{Namespace: order.Namespace, Name: order.Name, UID: uid}}
	records, parts, err := archiveOf(c, deleted, nil).Read(ctx)
	if err != nil {
		return Report{}, err
	}
	if len(records) == 0 {
		missing := apierrors.NewNotFound(v1alpha1.Resource("releaseorders"), order.Name)
		missing.ErrStatus.Message = fmt.Sprintf("the hub has no archived report of ReleaseOrder %s with UID %q. Check the name and the UID", order, uid)
		return Report{}, missing
	}
	r := Report{Chain: chainOf(deleted), Records: records}
	for _, part := range parts {
		if head := part.Annotations[annotationHead]; head != "" {
			r.Head, r.Signature = head, part.Annotations[annotationSignature]
		}
	}
	return r, nil
}

// PublishedKey returns the public key that the hub publishes for auditors.
func PublishedKey(ctx context.Context, c client.Reader) (crypto.PublicKey, error) {
	return evidencestore.PublishedKey(ctx, c)
}

// ParseKey parses a copy of the published key.
func ParseKey(pem []byte) (crypto.PublicKey, error) { return evidencestore.ParseKey(pem) }

// Verify returns nil if the hub with this key has signed exactly these records for this order.
func (r Report) Verify(key crypto.PublicKey) error {
	order, ok := releaseorder.ParseResourceName(path.Dir(r.Chain))
	if !ok {
		return errors.New("the report does not name a ReleaseOrder. Export a report with `tripodctl release report ORDER --output json`")
	}
	if r.Head == "" {
		return fmt.Errorf("the report of ReleaseOrder %s has no signed records. Either the order has not started, or the report was altered", order)
	}
	if err := evidence.Verify(r.Records, r.Chain, r.Head); err != nil {
		if bad, ok := errors.AsType[*evidence.BadRecord](err); ok {
			return fmt.Errorf("the report of ReleaseOrder %s was altered at or next to record %d. That record %s", order, bad.Sequence, bad.Reason)
		}
		return err
	}
	if evidence.VerifySignature(key, r.Chain, r.Head, r.Signature) != nil {
		return fmt.Errorf("the report of ReleaseOrder %s has an invalid signature. Either the report was altered, or the key belongs to another hub", order)
	}
	return nil
}

// Complete reports whether the last record is a final phase. An earlier export of the same report also verifies, so an
// auditor checks both.
func (r Report) Complete() bool {
	if len(r.Records) == 0 {
		return false
	}
	last := r.Records[len(r.Records)-1]
	status := v1alpha1.ReleaseOrderStatus{Phase: v1alpha1.ReleasePhase(last.Subject)}
	return last.Kind == string(releaseorder.EntryPhase) && status.Finished()
}
