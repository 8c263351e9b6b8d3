// Package report reads and verifies the evidence of a run, for tripodctl and for the API.
package report

import (
	"context"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover/evidence"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/evidencestore"
)

// Evidence is the chain and what checking it has found.
type Evidence struct {
	Verified  bool              `json:"verified"`
	Problem   string            `json:"problem,omitempty"`
	Head      string            `json:"head"`
	Signature string            `json:"signature"`
	Records   int               `json:"records"`
	Measured  *Measured         `json:"measured,omitempty"`
	Chain     []evidence.Record `json:"chain"`
}

// Measured is recomputed from the chain, in seconds.
type Measured struct {
	Detect    float64  `json:"detectSeconds"`
	Fence     float64  `json:"fenceSeconds"`
	Promote   float64  `json:"promoteSeconds"`
	Route     float64  `json:"routeSeconds"`
	RTO       float64  `json:"rtoSeconds"`
	RPO       string   `json:"rpo"`
	Approvers []string `json:"approvers,omitempty"`
	// ApplicationRTO is 0 unless Serving says that the application served.
	Serving        v1alpha1.ServingResult `json:"serving"`
	ApplicationRTO float64                `json:"applicationRTOSeconds,omitempty"`
}

// ReadEvidence reads a run's chain and checks it.
func ReadEvidence(ctx context.Context, api client.Client, run *v1alpha1.RecoveryRun) (Evidence, error) {
	run, archived, err := readArchive(ctx, api, run)
	if err != nil {
		return Evidence{}, err
	}
	e := Evidence{Head: run.Status.Evidence.Head, Signature: run.Status.Evidence.Signature}
	recent, err1 := evidence.Decode([]byte(run.Status.Evidence.Recent))
	beginning, err2 := evidence.Decode([]byte(archived))
	if err = errors.Join(err1, err2); err == nil {
		e.Chain, err = evidence.Join(run.Name, beginning, recent)
	}
	if err != nil {
		e.Problem = err.Error()
		return e, nil
	}
	e.Records = len(e.Chain)
	key, err := evidencestore.PublishedKey(ctx, api)
	if err != nil {
		return e, err
	}
	if err := errors.Join(
		evidence.Verify(e.Chain, run.Name, e.Head),
		evidence.VerifySignature(key, run.Name, e.Head, run.Status.Evidence.Signature),
	); err != nil {
		e.Problem = err.Error()
		return e, nil
	}
	e.Verified = true
	if m, err := evidence.Measure(e.Chain); err == nil {
		serving, took := evidence.MeasureApplication(e.Chain)
		e.Measured = &Measured{
			Detect: m.Detect.Seconds(), Fence: m.Fence.Seconds(), Promote: m.Promote.Seconds(),
			Route: m.Route.Seconds(), RTO: m.RTO.Seconds(), RPO: m.RPO, Approvers: m.Approvers, Serving: serving, ApplicationRTO: took.Seconds(),
		}
	}
	return e, nil
}

// readArchive reads what is archived of a run's evidence, and the run as it was meanwhile:
// what is in neither of two objects may have been moved between two reads.
func readArchive(ctx context.Context, api client.Client, run *v1alpha1.RecoveryRun) (*v1alpha1.RecoveryRun, string, error) {
	for {
		archived, err := readParts(ctx, api, run)
		if err != nil {
			return nil, "", err
		}
		var now v1alpha1.RecoveryRun
		if err := api.Get(ctx, client.ObjectKeyFromObject(run), &now); err != nil {
			return nil, "", fmt.Errorf("cannot get run %s: %w", run.Name, err)
		}
		if now.Status.Evidence == run.Status.Evidence {
			return run, archived, nil
		}
		run = &now
	}
}

func readParts(ctx context.Context, api client.Client, run *v1alpha1.RecoveryRun) (string, error) {
	var all strings.Builder
	for number := 1; ; number++ {
		var part corev1.ConfigMap
		err := api.Get(ctx, client.ObjectKey{Namespace: evidence.Namespace, Name: evidence.ConfigMap(run.Name, number)}, &part)
		if client.IgnoreNotFound(err) != nil {
			return "", fmt.Errorf("cannot get the archived records of run %s: %w", run.Name, err)
		}
		text := part.Data[evidence.ConfigMapKey]
		if err != nil || !evidence.OfRun(part.Annotations, string(run.UID)) { // none yet, or an older run's
			return all.String(), nil
		}
		all.WriteString(text)
		if !evidence.Full(text) {
			return all.String(), nil
		}
	}
}
