package regionloss

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/statement"
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubstore "tripod.dev/tripod/hub/store"
	"tripod.dev/tripod/internal/durable"
)

// retryInterval paces the attempts to create the run.
const retryInterval = 200 * time.Millisecond

// RecoverHub recovers the hub if a confirmed statement asks for that. A member calls it at each start, before it opens its
// store. After an error the data is unchanged, and the member must start as usual.
func RecoverHub(ctx context.Context, dataDir, raftPort string, founding hubstore.Founding) error {
	d, err := readDeclaration(dataDir)
	if !d.due() || len(d.Loss.ExcludedMembers) == 0 || d.expired() {
		return err
	}
	// The region may have come back while this member was stopped.
	var members []string
	for _, m := range d.Loss.ExcludedMembers {
		if m.Region == d.Loss.Region {
			members = append(members, net.JoinHostPort(m.Address, raftPort))
		}
	}
	members = slices.DeleteFunc(members, func(address string) bool { return slices.Contains(d.Loss.IgnoredAddresses, address) })
	if running := accepting(ctx, net.Dialer{}, members); len(running) > 0 {
		return fmt.Errorf("a hub member in region %s accepts connections at %s. Stop it. If only a proxy answers there, "+
			"declare the loss again with --ignore-address %[2]s", d.Loss.Region, running[0])
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return founding.RecoverFromRegionLoss(&d.Loss, d.Signatures)
}

// Run carries out confirmed statements until ctx ends. It returns hubstore.ErrStartAgain when the member must restart to
// recover the hub.
func (s *Service) Run(ctx context.Context) error {
	for {
		var retry <-chan time.Time
		if err := s.carryOut(ctx); errors.Is(err, hubstore.ErrStartAgain) {
			return err
		} else if err != nil && ctx.Err() == nil {
			s.config.Log.Warn("cannot create the run for the loss of a region yet", "error", err)
			retry = time.After(retryInterval)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-s.confirmed:
		case <-retry:
		}
	}
}

func (s *Service) carryOut(ctx context.Context) error {
	s.mu.Lock()
	d := s.pendingLocked()
	s.mu.Unlock()
	switch {
	case !d.due():
		return nil
	case len(d.Loss.ExcludedMembers) > 0 && !s.recoveredBy(d):
		return restartError{d.Loss.Region}
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-s.config.Served:
	}
	if err := s.createRun(ctx, d); err != nil {
		return err
	}
	// A restarted member answers before it has replayed its log, and must then find either the file or the run.
	if err := s.config.Store.Flush(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := s.pendingLocked(); now != nil && len(now.Signatures) != len(d.Signatures) {
		return nil // that signature has woken Run again
	}
	return errors.Join(os.Remove(filepath.Join(s.config.DataDir, declarationFile)), durable.SyncDir(s.config.DataDir))
}

type restartError struct{ region string }

func (e restartError) Error() string {
	return "operators have declared region " + e.region + " lost, so this member recovers the hub"
}

func (restartError) Is(target error) bool { return target == hubstore.ErrStartAgain }

// createRun is idempotent. The engine starts the run when it has two signatures.
func (s *Service) createRun(ctx context.Context, d *declaration) error {
	site := v1alpha1.Place{Region: d.Loss.Region}
	run := &v1alpha1.RecoveryRun{Spec: v1alpha1.RecoveryRunSpec{Action: v1alpha1.ActionEvacuate, From: site, To: site,
		RegionLoss: d.Loss.DeepCopy(), Requester: d.Loss.DeclaredBy, Plan: d.Loss.Plan, Reason: d.Loss.Reason}}
	run.Name = "region-loss-" + statement.RegionID(&d.Loss)
	if err := s.config.Client.Create(ctx, run); client.IgnoreAlreadyExists(err) != nil {
		return fmt.Errorf("cannot create run %s: %w", run.Name, err)
	}
	for _, signature := range d.Signatures {
		if err := s.createApproval(ctx, run.Name, signature); err != nil {
			return err
		}
	}
	return nil
}

// createApproval records a verified signature. The name derives from the key, so that one key counts once.
func (s *Service) createApproval(ctx context.Context, run string, signature statement.Signature) error {
	operators := s.config.Store.Incarnations()
	key, groups := operators.Keys()[signature.Operator], operators.Groups(signature.Operator)
	approval := &v1alpha1.Approval{Spec: v1alpha1.ApprovalSpec{Run: run, Step: v1alpha1.StepConfirmLoss, Decision: v1alpha1.DecisionApprove,
		Approver: signature.Operator, ApproverGroups: groups[:min(len(groups), maxGroups)],
		Comment: fmt.Sprintf("the operator signed the statement (Ed25519 key %s, signature %s)",
			base64.StdEncoding.EncodeToString(key), base64.StdEncoding.EncodeToString(signature.Value))}}
	approval.Name = fmt.Sprintf("%s.%.8x", run, []byte(key))
	if err := s.config.Client.Create(ctx, approval); client.IgnoreAlreadyExists(err) != nil {
		return fmt.Errorf("cannot record the signature of %s: %w", signature.Operator, err)
	}
	return nil
}
