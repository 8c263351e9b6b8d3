package restore

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/backup/velero"
	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// restore follows Velero's restore. Only a failure of the volumes stops the application and starts over.
func (p *promotion) restore(ctx context.Context) (string, error) {
	if p.failure != "" {
		return p.giveUp(ctx)
	}
	resumes, err := strconv.Atoi(p.call.Dataset.Parameters[v1alpha1.ParameterResumedRefusals])
	canAsk := err == nil // an older hub does not report approvals
	if canAsk && p.Objects.Refusal != "" && !p.Objects.Accepted {
		return p.awaitApproval(ctx, resumes)
	}
	if waits, err := p.open(ctx); waits != "" || err != nil {
		return waits, err
	}
	switch progress, err := p.cluster.RestoreApplication(ctx, p.request()); {
	case err != nil || progress.Outcome == backup.Pending:
		return "is restoring backup " + p.Backup + ": " + progress.Message, err
	case progress.Outcome == backup.Succeeded, progress.Refused && p.Objects.Accepted:
		p.Objects.Refusal = progress.Message
		return p.enter(ctx, partStarting)
	case progress.Refused && canAsk:
		p.Objects.Refusal, p.Objects.Resumes = progress.Message, resumes
		return p.enter(ctx, partRestoring)
	case progress.VolumesIntact:
		p.Objects.Attempt++
		return "", p.countFailure(ctx, partRestoring, progress.Message)
	default:
		p.failure = progress.Message
		return "", nil
	}
}

func (p *promotion) request() velero.Order {
	set := p.call.Dataset
	seconds, _ := strconv.Atoi(set.Parameters[v1alpha1.ParameterTimeoutSeconds]) // without it, the backup's timeout applies
	order := velero.Order{Name: p.Restore, Backup: p.Backup, Namespace: set.Namespace, Classes: map[string]string{},
		Timeout: time.Duration(seconds) * time.Second, Attempt: p.Objects.Attempt, KeepExisting: p.Objects.Accepted, BeforeObjects: p.endReservation}
	for name, value := range set.Parameters {
		if class, ok := strings.CutPrefix(name, v1alpha1.ParameterClass); ok {
			order.Classes[class] = value
		}
	}
	return order
}

// awaitApproval refuses the promotion, which pauses the run, until a user has resumed it. The refused objects then
// get one more attempt, which keeps whatever the user has fixed in the namespace.
func (p *promotion) awaitApproval(ctx context.Context, resumes int) (string, error) {
	if resumes <= p.Objects.Resumes {
		return "", fmt.Errorf("all volumes of backup %s are restored, but some objects are missing. %s. Fix the causes if you can. "+
			"When the run is resumed, it retries the missing objects, and continues without those that are still refused: %w",
			p.Backup, p.Objects.Refusal, driver.ErrRefused)
	}
	p.Objects.Accepted = true
	p.Objects.Attempt++
	return p.enter(ctx, partRestoring)
}

// giveUp ends a try that has failed. What has started on a part of the backup is stopped first.
func (p *promotion) giveUp(ctx context.Context) (string, error) {
	if waits, err := p.stopper.step(ctx); waits != "" || err != nil {
		return waits, err
	}
	return "", p.countFailure(ctx, partNone, p.failure)
}

// countFailure records where the next call continues, and returns the error that ends this one.
func (p *promotion) countFailure(ctx context.Context, next part, cause string) error {
	p.Failures++
	if _, err := p.enter(ctx, next); err != nil {
		return err
	}
	if p.Failures%tries == 0 {
		return fmt.Errorf("%d restores of backup %s have failed, the last one with: %s: %w", p.Failures, p.Backup, cause, driver.ErrRefused)
	}
	return fmt.Errorf("cannot restore backup %s: %s", p.Backup, cause)
}
