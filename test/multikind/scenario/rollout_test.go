package scenario

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/traffic"
)

// S40: a new pod template, first with an image that does not exist.
func TestS40ANewTemplateRolls(t *testing.T) {
	f := fleet(t)
	patch := func(spec string) {
		must(t)(f.atHub(t, "-n", "pay", "patch", "statefulset", "ledger-db", "-p", `{"spec":`+spec+`}`))
	}
	template := func(image string) {
		patch(fmt.Sprintf(`{"template":{"metadata":{"annotations":{"s40":%q}},"spec":{"containers":[{"name":"database","image":%q,"imagePullPolicy":"Never"}]}}}`,
			time.Now(), image))
	}
	patch(`{"updateStrategy":null}`)
	f.awaitOutput(t, "OnDelete", true, "preflight", "pay/ledger")
	must(t)(f.atHub(t, "-n", "pay", "patch", "statefulset", "ledger-db", "--type", "merge", "-p",
		`{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}`))
	f.awaitOutput(t, "OnDelete", false, "preflight", "pay/ledger")
	f.rolls(t, func(string) {
		template("tripod.dev/postgresql:missing")
		f.awaitOutput(t, "(ErrImageNeverPull)", true, "apps")
		f.awaitReplicaWaits(t, remoteCenter, "(ErrImageNeverPull)")
		template("tripod.dev/postgresql:15")
	})
	for _, c := range f.Lab.Centers() {
		if n := must(t)(f.Kubectl(t.Context(), nil, "--context", "direct-"+c.Name, "-n", "pay", "get", "statefulset",
			"ledger-db", "-o", "jsonpath={.status.updatedReplicas}")); n != "1" {
			t.Errorf("%s has %q pods of the new template", c.Name, n)
		}
	}
}

// S40: a setting that needs a restart, together with new passwords.
func TestS40ANewSettingRolls(t *testing.T) {
	f := fleet(t)
	f.rolls(t, func(string) { f.changeSettingAndPasswords(t) })
}

func (f *Fleet) changeSettingAndPasswords(t *testing.T) {
	_, _, d := f.pair(t)
	must(t)(f.atHub(t, "-n", "pay", "patch", "secret", "ledger-db-credentials", "-p",
		fmt.Sprintf(`{"stringData":{"monitor-password":"m%d","replication-password":"r%[1]d"}}`, d.Status.Epoch)))
	for i := range d.Spec.Members {
		must(t)(f.atHub(t, "-n", "pay", "patch", "dset", "ledger-db", "--type", "json", "-p",
			fmt.Sprintf(`[{"op":"add","path":"/spec/members/%d/parameters/max_connections","value":"%d"}]`, i, 100+d.Status.Epoch)))
	}
}

// S40: the primary's node is cordoned, and the ledger's PodDisruptionBudget leaves the eviction to Tripod.
func TestS40ADrainRolls(t *testing.T) {
	f := fleet(t)
	f.rolls(t, func(primary string) {
		there := func(arguments ...string) {
			must(t)(f.Kubectl(context.WithoutCancel(t.Context()), nil, append([]string{"--context", "direct-" + primary, "-n", "pay"}, arguments...)...))
		}
		there("cordon", "-l", "kubernetes.io/hostname")
		defer there("uncordon", "-l", "kubernetes.io/hostname")
		f.awaitOutput(t, "(Pending)", true, "apps")
		f.awaitReplicaWaits(t, primary, "(Pending)")
	})
}

// rolls makes a change under traffic, and wants one switchover and no long pause.
func (f *Fleet) rolls(t *testing.T, change func(primary string)) {
	t.Helper()
	if pauses := f.rollsUnder(t, business(t, f), change); pauses[0] > 2*time.Second || pauses[1] > time.Second {
		t.Error("want one pause of 2 s at most")
	}
}

// rollsUnder makes a change under traffic, wants one switchover, and returns the pauses of writes, the longest first.
func (f *Fleet) rollsUnder(t *testing.T, b *Business, change func(primary string)) []time.Duration {
	t.Helper()
	primary, standby, before := f.pair(t)
	must(t)("", b.AwaitTransfers(t.Context(), 100, time.Minute))
	began := traffic.Monotonic()
	change(primary)
	must(t)("", f.await(t.Context(), 4*time.Minute, "the rollout has ended", func(ctx context.Context) (string, error) {
		d, err := f.Dataset(ctx)
		if err != nil || d.Status.Primary == standby && d.Status.Rollout == nil && d.Status.Run == "" && len(d.Status.Synchronous()) == 2 {
			return "", err
		}
		return fmt.Sprintf("%+v", d.Status), nil
	}))
	must(t)("", f.AwaitApplication(t.Context(), time.Minute))
	must(t)("", b.AwaitTransfers(t.Context(), 100, time.Minute))
	pauses, err := b.pauses(began)
	must(t)("", err)
	b.longest = pauses[0]
	t.Logf("the longest pauses of writes were %v", pauses[:3])
	if _, _, after := f.pair(t); after.Status.Epoch != before.Status.Epoch+1 {
		t.Errorf("from epoch %d to %d: want one switchover", before.Status.Epoch, after.Status.Epoch)
	}
	audit(t, b)
	return pauses
}

// S41: deletions that would stop the ledger are refused, and writes that wait are told.
func TestS41ADatabaseIsNotStoppedInSilence(t *testing.T) {
	f := fleet(t)
	primary, standby, _ := f.pair(t)
	for _, object := range []string{"cluster/" + primary, "cluster/" + standby, "dset/ledger-db", "placement/ledger-db",
		"statefulset/ledger-db", "namespace/pay", "crd/datasets.tripod.dev"} {
		if _, err := f.atHub(t, "-n", "pay", "delete", object, "--dry-run=server"); err == nil || !strings.Contains(err.Error(), "dataset pay/ledger-db") {
			t.Errorf("delete %s: %v", object, err)
		}
	}
	f.withoutStandIn(t)
	f.inject(t, fault.Fault{Kind: fault.Stop, Process: "postgres", Center: standby})
	var summary string
	f.awaitLedgerDataset(t, "writes wait for "+standby, func(d *v1alpha1.Dataset) bool {
		c := meta.FindStatusCondition(d.Status.Conditions, v1alpha1.ConditionAvailable)
		if c == nil || c.Reason != "WritesAwaitStandby" {
			return false
		}
		summary, _, _ = strings.Cut(c.Message, " (") // The standby's state in parentheses may still change.
		return strings.Contains(summary, standby)
	})
	f.awaitOutput(t, summary, true, "apps")
	f.inject(t, fault.Fault{Kind: fault.Cont, Process: "postgres", Center: standby})
	must(t)("", f.AwaitApplication(t.Context(), 2*time.Minute))
}

// awaitOutput waits until tripodctl prints the words, or until it does not.
func (f *Fleet) awaitOutput(t *testing.T, words string, printed bool, arguments ...string) {
	t.Helper()
	must(t)("", f.awaitEvery(t.Context(), time.Second, 90*time.Second, fmt.Sprintf("%q is printed: %t", words, printed),
		func(ctx context.Context) (string, error) {
			said, _ := f.prepare(ctx, "tripodctl", arguments...).CombinedOutput() // the exit code tells of the ledger
			if strings.Contains(string(said), words) != printed {
				return "tripodctl says " + string(said), nil
			}
			t.Logf("%s", said)
			return "", nil
		}))
}

// retire allows the deletion of a namespace's databases.
func (f *Fleet) retire(ctx context.Context, t *testing.T, namespace string) {
	if _, err := f.Kubectl(ctx, nil, "--context", "hub", "-n", namespace, "annotate", "dset", "--all", "--overwrite", "tripod.dev/retire=true"); err != nil {
		t.Errorf("retire the datasets of %s: %v", namespace, err)
	}
}
