package report_test

import (
	"crypto/ed25519"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	clientfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/internal/release/releaseorder/report"
	"tripod.dev/tripod/test/released"
)

// A report must verify from an order's status, from the archive of a deleted order, and from an auditor's file.
func TestReleasedReport(t *testing.T) {
	type sample struct {
		Key      ed25519.PublicKey      `json:"key"`
		Order    *v1alpha1.ReleaseOrder `json:"order"`
		Archive  corev1.ConfigMapList   `json:"archive"`
		Exported report.Report          `json:"exported"`
	}
	released.SampleObject(t, "tripod-hub-release-report.yaml", func(t *testing.T) sample {
		journal, order := setUp()
		order.Status.Phase = v1alpha1.ReleaseSucceeded
		must(t, journal.Append(order, time.Date(2026, 11, 21, 10, 0, 0, 0, time.UTC), releaseorder.Entry{Kind: releaseorder.EntryOrder, Text: "Ann created the order."}, succeeded))
		exported, err := report.Read(t.Context(), journal.Hub, order)
		must(t, err)
		s := sample{Key: journal.Signer.Public().(ed25519.PublicKey), Order: order.DeepCopy(), Exported: exported}
		_, err = journal.Archive(t.Context(), order)
		must(t, err)
		must(t, journal.Hub.List(t.Context(), &s.Archive))
		return s
	}, func(t *testing.T, stored sample) {
		recent, err := report.Read(t.Context(), clientfake.NewFakeClient(), stored.Order)
		must(t, err)
		archived, err := report.ReadArchived(t.Context(), clientfake.NewFakeClient(&stored.Archive), client.ObjectKeyFromObject(stored.Order), stored.Order.UID)
		must(t, err)
		for source, r := range map[string]report.Report{"status": recent, "archive": archived, "file": stored.Exported} {
			if err := r.Verify(stored.Key); err != nil || !r.Complete() || r.Records[0].Text != "Ann created the order." {
				t.Errorf("the report from the %s is %+v (%v)", source, r, err)
			}
		}
	})
}
