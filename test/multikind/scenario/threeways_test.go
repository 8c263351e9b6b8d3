package scenario

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/lab"
)

// S56: north-1 burns with three applications, and with the store that has their newest backup. One
// plan moves the ledger by its database, then a scribe by its volume, then the papers by a restore
// from the other store. Each has its RTO and RPO, and has lost no more than that.
func TestS56ThreeWaysInOnePlan(t *testing.T) {
	const lost, heir = papersHome, "north-2"
	f := fleet(t)
	if d, err := f.Dataset(t.Context()); err != nil || d.Status.Primary != lost {
		must(t)(f.Tripodctl(t.Context(), "switchover", "pay/ledger", "--to", lost))
	}
	p, began := deployPapers(t, f), time.Now()
	noError(t, p.Protect(t.Context(), lost, remoteCenter))
	people, mirrored := f.people(t, "bob", "carol"), f.deployMirrored(t, "scribe", lost, heir)
	p.backup(t, lost, began, v1alpha1.BackupGood)
	survivor := p.backup(t, remoteCenter, began, v1alpha1.BackupGood)
	// A wave whose application waits for a person lets the next wave begin. A dependency does not.
	must(t)(f.atHub(t, "-n", p.Namespace, "patch", "application/"+papers, "--type", "merge", "-p",
		fmt.Sprintf(`{"spec":{"dependsOn":[{"namespace":%q,"name":"scribe"}]}}`, mirrored.Namespace)))
	wave := func(name, namespace string) string {
		return fmt.Sprintf("{name: %s, applications: {names: [{namespace: %s, name: %[1]s}]}}", name, namespace)
	}
	plan := must(t)(f.create(t,
		`{apiVersion: tripod.dev/v1alpha1, kind: RecoveryPlan, metadata: {generateName: three-ways-}, spec: {use: Automatic, applications: {}, waves: [%s, %s, %s]}}`,
		wave("ledger", "pay"), wave("scribe", mirrored.Namespace), wave(papers, p.Namespace)))
	t.Cleanup(func() { drop(t, f, "hub", "recoveryplan/"+plan) })
	noError(t, f.LeadFrom(t.Context(), lost))
	b := business(t, f)
	p.write(t, lost, "after the backup")
	lines := map[string]time.Time{}
	for n := range 100 {
		must(t)(askScribe(t.Context(), net.JoinHostPort(f.address(lost), mirroredPort), strconv.Itoa(n)))
		lines[strconv.Itoa(n)] = time.Now()
	}
	loss := b.powerOff(t, lost)
	noError(t, os.RemoveAll(filepath.Join(f.Lab.Folder(lost), "lib", filepath.Base(storeFolder))))

	runs := f.answerAll(t, plan, lost, people)
	t.Log(must(t)(f.Tripodctl(t.Context(), "run", runs[0].Spec.Parent)))
	for i, run := range runs {
		st, name := run.Status, run.Spec.Application.Name
		t.Logf("%s: RTO %s s, RPO %s; proof %s", name, st.Measured.RTOSeconds, st.Measured.RPO, st.Datasets[0].FenceProof)
		if name != []string{"ledger", "scribe", papers}[i] || i > 0 && st.Timeline.DetectedAt.Before(runs[i-1].Status.Timeline.FinishedAt) {
			t.Errorf("%s is number %d, and began at %v", name, i+1, st.Timeline.DetectedAt)
		}
		if verified, err := f.verifyEvidence(t.Context(), run.Name); err != nil || !verified || st.Measured.RTOSeconds == "" || st.Measured.RPO == "" {
			t.Errorf("the evidence of %s: verified %t, %v", run.Name, verified, err)
		}
	}
	f.lostNoMore(t, heir, lines, loss.Wall, *runs[1].Status.Datasets[0].LossSeconds)
	restored := runs[2].Status.Datasets[0]
	p.hold(t, restored.Target, "first")
	says(t, must(t)(f.Tripodctl(t.Context(), "run", runs[2].Name)), "restores backup "+survivor.Name, "the backup is restored")
	if age := loss.Wall.Sub(survivor.StartedAt.Time); float64(*restored.LossSeconds) < age.Seconds() {
		t.Errorf("the papers' RPO is %d s, and their backup was %v old", *restored.LossSeconds, age)
	}

	b.survives(t, loss, lost, heir)
	noError(t, f.await(t.Context(), 2*time.Minute, "the papers are stopped where they were lost", func(ctx context.Context) (string, error) {
		return p.In(ctx, lost, "get", "pods", "-o", "name")
	}))
}

const (
	mirroredPort  = "7820"
	mirroredInHub = `
apiVersion: v1
kind: Namespace
metadata: {name: NAMESPACE}
---
apiVersion: tripod.dev/v1alpha1
kind: Dataset
metadata: {name: data, namespace: NAMESPACE, annotations: {tripod.dev/retire: "true"}}
spec:
  driver: csi-addons
  protection: Asynchronous
  members:
  - {cluster: %s, link: Asynchronous, parameters: &volume {claims: data, replicationClass: btrfs}}
  - {cluster: %s, link: Asynchronous, parameters: *volume}
---
apiVersion: tripod.dev/v1alpha1
kind: Application
metadata: {name: %s, namespace: NAMESPACE}
spec: {datasets: [data], failover: {holdSeconds: 1}}
`
)

// deployMirrored returns a scribe like the papers', whose volume is mirrored from
// one center to another.
func (f *Fleet) deployMirrored(t *testing.T, application, home, away string) Papers {
	t.Helper()
	s := Papers{Fleet: f, Namespace: fmt.Sprintf("mirrored-%d", time.Now().Unix()), told: map[string]bool{}}
	t.Cleanup(func() {
		for _, where := range []string{"hub", lab.DirectContext(home), lab.DirectContext(away)} {
			drop(t, f, where, "namespace/"+s.Namespace)
		}
	})
	for _, c := range []string{home, away} {
		noError(t, s.apply(t.Context(), lab.DirectContext(c), strings.ReplaceAll(papersInCluster, papersPort, mirroredPort)))
	}
	noError(t, s.apply(t.Context(), "hub", fmt.Sprintf(mirroredInHub, home, away, application)))
	for _, member := range []string{"[0].state}=Running", "[1].state}=Streaming", "[1].copy}=Whole"} {
		must(t)(f.atHub(t, "-n", s.Namespace, "wait", "dataset/data", "--for=jsonpath={.status.members"+member, "--timeout=2m"))
	}
	must(t)(s.In(t.Context(), home, "rollout", "status", "deployment/scribe", "--timeout=2m"))
	return s
}

// answerAll has people accept every loss that a plan's run shows, and attest whenever they are
// asked. It returns the runs of its applications as they were begun, when all are completed.
func (f *Fleet) answerAll(t *testing.T, plan, lost string, people []string) (parts []v1alpha1.RecoveryRun) {
	t.Helper()
	told := map[string]bool{}
	noError(t, f.awaitEvery(t.Context(), time.Second, backupWithin, "the run of plan "+plan+" is completed", func(ctx context.Context) (missing string, _ error) {
		api, err := f.API(lost)
		if err != nil {
			return "", err
		}
		var runs v1alpha1.RecoveryRunList
		if err := api.List(ctx, &runs); err != nil {
			return "", err
		}
		parts, missing = nil, "there is no run"
		for _, run := range slices.DeleteFunc(runs.Items, func(r v1alpha1.RecoveryRun) bool { return r.Spec.Plan != plan }) {
			if now := fmt.Sprintf("%s is %s: %s", run.Name, run.Status.Phase, run.BareMessage()); !told[now] {
				told[now] = true
				f.tell(now)
			}
			f.answer(t, &run, lost, people)
			if run.Spec.ForPlan() {
				if missing = "it is " + string(run.Status.Phase); run.Status.Phase == v1alpha1.RunCompleted {
					missing = ""
				}
			} else {
				parts = append(parts, run)
			}
		}
		return missing, nil
	}))
	if len(parts) != 3 {
		t.Fatalf("the plan has made %d runs, want 3", len(parts))
	}
	slices.SortFunc(parts, func(a, b v1alpha1.RecoveryRun) int {
		return a.Status.Timeline.DetectedAt.Compare(b.Status.Timeline.DetectedAt.Time)
	})
	return parts
}

func (f *Fleet) answer(t *testing.T, run *v1alpha1.RecoveryRun, lost string, people []string) {
	t.Helper()
	for _, q := range run.Questions() {
		word, who := strings.Fields(run.WayToAnswer(q).Command)[1:], people[:1]
		if q.Step == v1alpha1.StepAttest {
			word, who = append(word, "--powered-off", lost), people
		}
		for _, person := range who {
			if _, err := f.Tripodctl(t.Context(), append(word, "--kubeconfig", person, "--hub", f.address(remoteCenter))...); err != nil {
				t.Log(err) // the question may have been answered since the run was read
			}
		}
	}
}

// lostNoMore fails the test if the scribe lacks a line that was acknowledged earlier than its RPO before the loss.
func (f *Fleet) lostNoMore(t *testing.T, center string, lines map[string]time.Time, loss time.Time, rpoSeconds int64) {
	t.Helper()
	var held string
	noError(t, f.await(t.Context(), time.Minute, "the scribe serves in "+center, func(ctx context.Context) (_ string, err error) {
		if _, err = askScribe(ctx, net.JoinHostPort(f.address(center), mirroredPort), "again"); err == nil {
			held, err = askScribe(ctx, net.JoinHostPort(f.address(center), mirroredPort), "")
		}
		return "", err
	}))
	t.Logf("the scribe has %d of %d lines", len(strings.Fields(held))-1, len(lines))
	for line, at := range lines {
		if !slices.Contains(strings.Fields(held), line) && loss.Sub(at).Seconds() > float64(rpoSeconds) {
			t.Errorf("line %s of %v before the loss is missing, and the RPO is %d s", line, loss.Sub(at), rpoSeconds)
		}
	}
}
