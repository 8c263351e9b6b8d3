package report

import (
	"context"
	"crypto"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover/evidence"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/evidencestore"
	"tripod.dev/tripod/internal/release/releaseorder"
)

// Journal writes reports. All fields are required.
type Journal struct {
	// Hub must not read from a cache.
	Hub client.Client
	// Member is the name of the hub member that writes the records.
	Member string
	Signer crypto.Signer
}

var _ releaseorder.Journal = Journal{}

// Append implements releaseorder.Journal.
func (j Journal) Append(order *v1alpha1.ReleaseOrder, at time.Time, entries ...releaseorder.Entry) error {
	if len(entries) == 0 {
		return nil
	}
	records := make([]evidence.Record, len(entries))
	for i, entry := range entries {
		// JSON does not preserve invalid UTF-8, so such a record would not match its hash when it is read.
		records[i] = evidence.Record{Kind: string(entry.Kind), At: at, By: j.Member,
			Subject: strings.ToValidUTF8(entry.Subject, "?"), Text: strings.ToValidUTF8(entry.Text, "?")}
	}
	return evidencestore.Extend(&order.Status.Evidence, chainOf(order), j.Signer, records)
}

// Archive implements releaseorder.Journal.
func (j Journal) Archive(ctx context.Context, order *v1alpha1.ReleaseOrder) (changed bool, _ error) {
	status := &order.Status.Evidence
	if status.Recent == "" || !order.Status.Finished() && len(status.Recent) <= evidencestore.ArchiveThreshold {
		return false, nil
	}
	archive := archiveOf(j.Hub, order, map[string]string{annotationHead: status.Head, annotationSignature: status.Signature})
	if err := archive.Store(ctx, j.Hub, chainOf(order), status.Recent); err != nil {
		return false, err
	}
	status.Recent = ""
	return true, nil
}
