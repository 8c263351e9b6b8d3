package controller

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/failover/evidence"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// archiveThreshold is the size in bytes at which a run's evidence is archived before the run ends.
	archiveThreshold = 64 << 10
	// archivePauseFactor is the pause after a round, as a multiple of the round's duration. Archiving must not
	// delay the runs.
	archivePauseFactor = 3
	archiveBatch       = 16
	// archiveRetry is the delay after a run's evidence could not be archived.
	archiveRetry = time.Minute
)

// archive moves the evidence of ended runs from their status to ConfigMaps, which outlive the runs. It
// adds only committed records, so an archive is always a prefix of the chain, whichever leader wrote it.
// One round runs at a time, concurrently with the turns.
type archive struct {
	client   client.Client
	statuses Statuses
	clock    func() time.Duration
	log      *slog.Logger
	// wrote is called for a run whose status was trimmed.
	wrote func(*v1alpha1.RecoveryRun)
	// stuck counts the runs whose evidence could not be moved.
	stuck prometheus.Gauge

	mu        sync.Mutex
	busy      bool
	notBefore time.Duration            // no round starts before this time
	refused   map[string]time.Duration // runs that are not retried before this time
}

// reset discards the state of an earlier term.
func (a *archive) reset() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.busy, a.notBefore, a.refused = false, 0, map[string]time.Duration{}
	a.stuck.Set(0)
}

// due starts a round if one is due and has work. While many runs are active, it takes only those whose
// status grows too large: archiving costs three requests per run, and the evidence is equally safe in the
// status.
func (a *archive) due(runs []*v1alpha1.RecoveryRun) (round []*v1alpha1.RecoveryRun) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.clock()
	if a.busy || now < a.notBefore {
		return nil
	}
	maps.DeleteFunc(a.refused, func(_ string, until time.Duration) bool { return now >= until })
	quiet := activeRuns(runs) <= unpacedUpdates
	for _, run := range runs {
		recent := len(run.Status.Evidence.Recent)
		_, refused := a.refused[run.Name]
		if recent > 0 && !refused && (quiet && failover.Finished(run.Status.Phase) || recent > archiveThreshold) {
			if round = append(round, run); len(round) == archiveBatch {
				break
			}
		}
	}
	if a.busy = len(round) > 0; !a.busy {
		a.stuck.Set(float64(len(a.refused)))
	}
	return round
}

// activeRuns counts the runs that the engine is advancing. Runs that wait for a user may wait for days.
func activeRuns(runs []*v1alpha1.RecoveryRun) (n int) {
	for _, run := range runs {
		switch phase := run.Status.Phase; {
		case failover.Finished(phase), phase == v1alpha1.RunPaused, phase == v1alpha1.RunAwaitingApproval:
		default:
			n++
		}
	}
	return n
}

// round archives the runs sequentially.
func (a *archive) round(ctx context.Context, runs []*v1alpha1.RecoveryRun) {
	started := a.clock()
	refused := map[string]time.Duration{}
	for _, run := range runs {
		if ctx.Err() != nil {
			return // the term has ended
		}
		switch err := a.move(ctx, run.DeepCopy()); {
		case err == nil, ctx.Err() != nil, apierrors.IsConflict(err), apierrors.IsAlreadyExists(err), apierrors.IsNotFound(err):
		default:
			refused[run.Name] = a.clock() + archiveRetry
			a.log.Warn("could not archive a run's audit records in a ConfigMap; they stay in the run's status, and the hub will retry", "run", run.Name, "error", err)
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if ctx.Err() == nil {
		now := a.clock()
		a.busy, a.notBefore = false, now+archivePauseFactor*(now-started)
		maps.Copy(a.refused, refused)
		a.stuck.Set(float64(len(a.refused)))
	}
}

// move appends a run's evidence to its archive, and then removes it from the status.
func (a *archive) move(ctx context.Context, run *v1alpha1.RecoveryRun) error {
	recent, err := evidence.Decode([]byte(run.Status.Evidence.Recent))
	if err != nil {
		return fmt.Errorf("cannot decode the evidence records in the status of run %s: %w", run.Name, err)
	}
	archived, last, err := a.archived(ctx, run)
	if err != nil {
		return err
	}
	chain, err := evidence.Join(run.Name, archived, recent)
	if err != nil {
		return err
	}
	if err := a.add(ctx, run, last, chain[len(archived):]); err != nil {
		return err
	}
	run.Status.Evidence.Recent = ""
	if err := a.statuses.Update(ctx, run); err != nil {
		return err
	}
	a.wrote(run)
	return nil
}

// part is a ConfigMap of a run's evidence.
type part struct {
	*corev1.ConfigMap
	number int
}

func (p part) full() bool { return evidence.Full(p.Data[evidence.ConfigMapKey]) }

// archived returns the archived chain of a run, and its last part, which may not exist yet.
func (a *archive) archived(ctx context.Context, run *v1alpha1.RecoveryRun) (chain []evidence.Record, last part, err error) {
	for number := 1; ; number++ {
		if last, err = a.partFor(ctx, run, number); err != nil {
			return nil, last, err
		}
		records, err := evidence.Decode([]byte(last.Data[evidence.ConfigMapKey]))
		if err != nil {
			return nil, last, fmt.Errorf("the audit records in ConfigMap %s/%s are unreadable: %w", last.Namespace, last.Name, err)
		}
		chain = append(chain, records...)
		if !last.full() {
			return chain, last, nil
		}
	}
}

// add appends records to the last part, and adds parts if they do not fit.
func (a *archive) add(ctx context.Context, run *v1alpha1.RecoveryRun, last part, records []evidence.Record) error {
	for len(records) > 0 {
		if last.full() {
			next, err := a.partFor(ctx, run, last.number+1)
			if err != nil {
				return err
			}
			last = next
		}
		text := last.Data[evidence.ConfigMapKey]
		for len(records) > 0 && !evidence.Full(text) {
			line, err := evidence.Encode(records[:1])
			if err != nil {
				return err
			}
			text, records = text+string(line), records[1:]
		}
		last.Data = map[string]string{evidence.ConfigMapKey: text}
		if err := a.store(ctx, last.ConfigMap); err != nil {
			return err
		}
	}
	return nil
}

func (a *archive) store(ctx context.Context, cm *corev1.ConfigMap) error {
	if cm.ResourceVersion == "" {
		return a.client.Create(ctx, cm)
	}
	return a.client.Update(ctx, cm)
}

// partFor returns the existing or new ConfigMap for a part of a run's evidence. It first sets aside what a
// deleted run of the same name has left.
func (a *archive) partFor(ctx context.Context, run *v1alpha1.RecoveryRun, number int) (part, error) {
	name, uid := evidence.ConfigMap(run.Name, number), string(run.UID)
	var found corev1.ConfigMap
	err := a.client.Get(ctx, client.ObjectKey{Namespace: evidence.Namespace, Name: name}, &found)
	switch {
	case apierrors.IsNotFound(err):
		return part{&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: evidence.Namespace, Name: name,
			Labels: map[string]string{"tripod.dev/run": runLabel(run.Name)}, Annotations: map[string]string{evidence.RunUID: uid}}}, number}, nil
	case err != nil:
		return part{}, fmt.Errorf("cannot read the archived evidence of run %s: %w", run.Name, err)
	case evidence.OfRun(found.Annotations, uid):
		return part{&found, number}, nil
	}
	aside := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: found.Namespace, Name: name + "." + found.Annotations[evidence.RunUID],
		Labels: found.Labels, Annotations: found.Annotations}, Data: found.Data}
	if err := a.client.Create(ctx, aside); err != nil && !apierrors.IsAlreadyExists(err) {
		return part{}, fmt.Errorf("cannot save a copy of the audit records of a deleted run that was also named %s: %w", run.Name, err)
	}
	found.Annotations, found.Data = map[string]string{evidence.RunUID: uid}, nil
	return part{&found, number}, nil
}

// runLabel truncates a run's name to a label value.
func runLabel(name string) string { return strings.TrimRight(name[:min(len(name), 63)], ".-") }
