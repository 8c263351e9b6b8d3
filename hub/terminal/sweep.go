package terminal

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	sweepEvery = 10 * time.Second
	pruneEvery = time.Hour
	// silenceLimit is how long after a session's last moment the other members wait for the word of its own.
	silenceLimit = time.Minute
	// unusedAge is how long a request stays that never began. The audit log keeps it longer.
	unusedAge = 24 * time.Hour
)

// Run ends the sessions that nobody serves, and removes old ones, until ctx ends. Then it ends
// the sessions of this member. The API must be served meanwhile.
func (t *Terminals) Run(ctx context.Context) error {
	ticker := time.NewTicker(sweepEvery)
	defer ticker.Stop()
	defer t.stop()
	var pruned time.Time
	for open := true; ; {
		policies, _ := t.config.Policies(ctx)
		t.cutUngoverned(policies)
		err := t.reportBacklog(ctx)
		if time.Since(pruned) >= pruneEvery {
			unpruned := t.prune(ctx)
			if err = errors.Join(err, unpruned); unpruned == nil {
				pruned = time.Now()
			}
		}
		// A hub without a policy asks its API nothing.
		if open || len(policies) > 0 {
			var unswept error
			open, unswept = t.sweep(ctx)
			err = errors.Join(err, unswept)
		}
		if err != nil && ctx.Err() == nil {
			t.config.Logger.Debug("cannot clean up terminal sessions yet", "error", err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
	}
}

func (t *Terminals) stop() {
	close(t.stopping)
	t.mu.Lock()
	open := slices.Collect(maps.Values(t.open))
	t.mu.Unlock()
	for _, ended := range open {
		<-ended
	}
}

// sweep reports whether sessions may still be open. Every member sweeps; a write of a version
// that another has changed fails.
func (t *Terminals) sweep(ctx context.Context) (open bool, err error) {
	sessions, err := t.list(ctx, client.HasLabels{labelOpen})
	for _, o := range sessions {
		switch running := o.Status.Phase == v1alpha1.TerminalRunning; {
		case !running && lapsed(&o, time.Now()):
			conclude(&o, "the session request expired unused")
		case running && o.Status.Member == t.config.Member && !t.serves(o.Name):
			conclude(&o, "hub member "+o.Status.Member+" was interrupted while it served the session")
			o.Status.Recording = t.recordings.measure(ctx, o.Name)
		case running && o.Status.StartedAt != nil && timeLeft(&o) < -silenceLimit:
			conclude(&o, "the session is past its time limit, and hub member "+o.Status.Member+" has not reported the end of the session")
		default:
			continue
		}
		err = errors.Join(err, t.store(ctx, &o))
	}
	return err != nil || len(sessions) > 0, err
}

// prune removes this member's old recordings, and old sessions: its own, and those of a member that
// has not done so for as long again.
func (t *Terminals) prune(ctx context.Context) error {
	if err := errors.Join(t.recordings.prune(time.Now().Add(-t.config.MaxAge)), t.Rewrap(ctx)); err != nil {
		t.config.Logger.Warn("cannot delete expired terminal recordings or re-encrypt their keys", "error", err)
	}
	for page := (v1alpha1.TerminalSessionList{}); ; {
		next := page.Continue
		page = v1alpha1.TerminalSessionList{}
		soon, cancel := context.WithTimeout(ctx, apiPatience)
		err := t.config.API.List(soon, &page, client.Limit(500), client.Continue(next))
		if cancel(); err != nil {
			return err
		}
		for _, o := range page.Items {
			if o.Status.EndedAt == nil || time.Since(o.Status.EndedAt.Time) < t.ageOf(o) {
				continue
			}
			if err := t.config.API.Delete(ctx, &o); client.IgnoreNotFound(err) != nil {
				return err
			}
		}
		if page.Continue == "" {
			return nil
		}
	}
}

func (t *Terminals) ageOf(o v1alpha1.TerminalSession) time.Duration {
	switch o.Status.Member {
	case "":
		return unusedAge
	case t.config.Member:
		return t.config.MaxAge
	}
	return 2 * t.config.MaxAge
}
