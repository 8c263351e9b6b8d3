package cli

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/apps"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

// verifyingHub completes every request with one result, or ignores requests if that is nil.
type verifyingHub struct {
	client.WithWatch
	result *v1alpha1.ReplicaVerification
}

func (h verifyingHub) Get(ctx context.Context, key client.ObjectKey, o client.Object, options ...client.GetOption) error {
	err := h.WithWatch.Get(ctx, key, o, options...)
	if d, ok := o.(*v1alpha1.Dataset); ok {
		d.Spec.Driver, d.Status.Epoch = "mariadb", 3
		if request := d.Annotations[v1alpha1.AnnotationVerify]; request != "" && h.result != nil {
			d.Status.Verification = &v1alpha1.VerificationStatus{Request: request, Phase: v1alpha1.VerificationCompleted,
				StartedAt: metav1.Now(), Replicas: []v1alpha1.ReplicaVerification{*h.result}}
		}
	}
	return err
}

func TestVerifyReportsEachResultWithItsExitCode(t *testing.T) {
	finding := []v1alpha1.TableFinding{{Table: "ledger.transfer", KeyRange: "id = 42", Message: "the reason"}}
	for name, tc := range map[string]struct {
		result *v1alpha1.ReplicaVerification
		stale  bool
		code   int
		says   string
	}{
		"equal": {&v1alpha1.ReplicaVerification{Result: v1alpha1.VerificationEqual}, false, 0, "Equal"},
		"different": {&v1alpha1.ReplicaVerification{Result: v1alpha1.VerificationDifferent, Differences: finding}, false, exit.CodeNotReady,
			"id = 42: the reason\nthe replica of ledger in north-2 is not a failover target, because its data differs from the primary's. " +
				"To move that data aside and re-clone the replica, run: tripodctl approve discard.pay.ledger.north-2.3"},
		"incomplete": {&v1alpha1.ReplicaVerification{Result: v1alpha1.VerificationIncomplete, Skipped: finding},
			false, exit.CodeUnknown, "skipped part of the replica of ledger in north-2: table ledger.transfer"},
		"equal in an older run": {&v1alpha1.ReplicaVerification{Result: v1alpha1.VerificationEqual}, true, exit.CodeUnknown, "has not been verified"},
		"a hub that is too old": {nil, false, exit.CodeFailed, "check for an unfinished hub upgrade"},
	} {
		synctest.Test(t, func(t *testing.T) {
			if r := tc.result; r != nil {
				if r.Cluster = "north-2"; !tc.stale {
					r.CheckedAt = metav1.Now()
				}
			}
			var out bytes.Buffer
			c := apps.NewVerifyCommand(&hubconn.Connection{Fake: verifyingHub{newLedgerHub(t, v1alpha1.RunCompleted).WithWatch, tc.result}})
			c.SilenceUsage = true
			c.SetOut(&out)
			c.SetErr(&out)
			c.SetArgs([]string{"pay/ledger"})
			err := c.ExecuteContext(t.Context())
			if said := fmt.Sprint(&out, err); exit.Code(err) != tc.code || !strings.Contains(said, tc.says) {
				t.Errorf("%s: exit code %d, want %d and %q in:\n%s", name, exit.Code(err), tc.code, tc.says, said)
			}
		})
	}
}
