package report_test

import (
	"crypto/ed25519"
	"encoding/json"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"tripod.dev/tripod/failover/evidence"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/internal/release/releaseorder/report"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func setUp() (report.Journal, *v1alpha1.ReleaseOrder) {
	_, key, _ := ed25519.GenerateKey(nil)
	return report.Journal{Hub: fake.NewClientBuilder().Build(), Member: "hub-1", Signer: key},
		&v1alpha1.ReleaseOrder{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "friday", UID: "uid-1"}}
}

var succeeded = releaseorder.Entry{Kind: releaseorder.EntryPhase, Subject: "Succeeded", Text: "A <truncated> character: \xe5\x8f"}

func TestReportVerifiesThroughoutArchivingAndAfterDeletion(t *testing.T) {
	journal, order := setUp()
	var versions []*v1alpha1.ReleaseOrder
	commit := func(wantArchived bool, entries ...releaseorder.Entry) {
		t.Helper()
		must(t, journal.Append(order, time.Now(), entries...))
		versions = append(versions, order.DeepCopy())
		for _, o := range []*v1alpha1.ReleaseOrder{order.DeepCopy(), order} { // The first status write is lost.
			if changed, err := journal.Archive(t.Context(), o); err != nil || changed != wantArchived || changed != (o.Status.Evidence.Recent == "") {
				t.Fatalf("Archive returned %v, %v and left %d bytes in the status", changed, err, len(o.Status.Evidence.Recent))
			}
		}
	}
	verifyArchive := func(records int, complete bool) {
		t.Helper()
		r, err := report.ReadArchived(t.Context(), journal.Hub, client.ObjectKeyFromObject(order), order.UID)
		must(t, err)
		must(t, r.Verify(journal.Signer.Public()))
		if len(r.Records) != records || r.Complete() != complete {
			t.Errorf("the archive has %d records, and Complete is %v", len(r.Records), r.Complete())
		}
	}
	large := releaseorder.Entry{Kind: releaseorder.EntryStep, Subject: "Succeeded", Text: strings.Repeat("x", evidence.PartBytes)}
	commit(false, releaseorder.Entry{Kind: releaseorder.EntryOrder})
	commit(true, large, large)
	verifyArchive(3, false)
	order.Status.Phase = v1alpha1.ReleaseSucceeded
	commit(true, succeeded)
	verifyArchive(4, true)

	for _, version := range append(versions, order) {
		r, err := report.Read(t.Context(), journal.Hub, version)
		must(t, err)
		must(t, r.Verify(journal.Signer.Public()))
	}
	var parts corev1.ConfigMapList
	must(t, journal.Hub.List(t.Context(), &parts))
	for _, part := range parts.Items {
		if got, _ := report.OrderOf(part.Name); got != client.ObjectKeyFromObject(order) {
			t.Errorf("OrderOf(%q) = %v", part.Name, got)
		}
	}
	if _, err := report.ReadArchived(t.Context(), journal.Hub, client.ObjectKeyFromObject(order), "uid-2"); !apierrors.IsNotFound(err) {
		t.Errorf("reading another UID returned %v", err)
	}
}

func TestVerifyDetectsChanges(t *testing.T) {
	journal, order := setUp()
	must(t, journal.Append(order, time.Now(), releaseorder.Entry{Kind: releaseorder.EntryOrder}, succeeded))
	original, err := report.Read(t.Context(), journal.Hub, order)
	must(t, err)
	file, err := json.Marshal(original)
	must(t, err)
	for name, change := range map[string]func(*report.Report){
		"a text is edited":           func(r *report.Report) { r.Records[0].Text = "edited" },
		"the last record is removed": func(r *report.Report) { r.Records = r.Records[:1] },
		"the head is moved back":     func(r *report.Report) { r.Records, r.Head = r.Records[:1], r.Records[0].Hash },
		"the head is removed":        func(r *report.Report) { r.Head = "" },
		"it names another order":     func(r *report.Report) { r.Chain += "0" },
		"the report is empty":        func(r *report.Report) { *r = report.Report{} },
	} {
		var r report.Report
		must(t, json.Unmarshal(file, &r))
		must(t, r.Verify(journal.Signer.Public()))
		if change(&r); r.Verify(journal.Signer.Public()) == nil {
			t.Errorf("the report verifies although %s", name)
		}
	}
	if other, _ := setUp(); original.Verify(other.Signer.Public()) == nil {
		t.Error("the report verifies with another hub's key")
	}
}
