package effector

import (
	"context"
	"crypto/x509"
	"errors"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/internal/retry"
)

// sweepRetry is the delay after a failed sweep, which usually lacked a permission.
const sweepRetry = time.Minute

// sweeper deletes the Secrets of guards whose dataset no longer has a replica in this cluster. A grant
// names every replica in every phase, and a Secret is recreated if a grant names the replica again.
type sweeper struct {
	*Effector
	secrets GuardSecrets
	// swept are the datasets of the grant at the last sweep; nil when a sweep is due.
	swept map[key]bool
}

func (s *sweeper) run(ctx context.Context) {
	for {
		pause := s.cfg.Tick
		if err := s.sweep(ctx); err != nil && ctx.Err() == nil {
			s.cfg.Log.Warn("cannot delete the unused certificate Secrets of removed database replicas; if a permission is missing, "+
				"apply the agent's manifest again", "error", err)
			pause = sweepRetry
		}
		if retry.Sleep(ctx, retry.UntilTick(pause)) != nil {
			return
		}
	}
}

// granted returns the datasets with a replica here. It returns nil unless this agent replica is active and
// has a valid lease.
func (s *sweeper) granted() map[key]bool {
	if !s.cfg.Active() || !s.grants.alive(time.Now()) {
		return nil
	}
	granted := map[key]bool{}
	for _, role := range s.grants.roles() {
		granted[keyOf(role.GetDataset())] = true
	}
	return granted
}

func (s *sweeper) sweep(ctx context.Context) error {
	if now := s.granted(); now == nil || s.swept != nil && maps.Equal(now, s.swept) {
		s.swept = now
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, maintainTimeout)
	defer cancel()
	secrets, err := s.secrets.List(ctx)
	// The grant is read after the list, so that no listed Secret is newer than the grant.
	s.swept = s.granted()
	for _, secret := range secrets {
		if dataset, ours := s.datasetOf(&secret); ours && s.swept != nil && !s.swept[dataset] {
			err = errors.Join(err, s.secrets.Delete(ctx, &secret))
			local := s.replica(dataset)
			local.mu.Lock()
			local.certified = time.Time{}
			local.mu.Unlock()
		}
	}
	if err != nil {
		s.swept = nil
	}
	return err
}

// datasetOf relies on the certificate, because the agent of another fleet may share the cluster.
func (s *sweeper) datasetOf(secret *corev1.Secret) (dataset key, ours bool) {
	leaf := leafOf(secret.Data)
	if leaf == nil {
		return key{}, false
	}
	id, malformed := guard.ParseIdentity(leaf)
	_, foreign := leaf.Verify(x509.VerifyOptions{Roots: s.cfg.Identity.Authority(), CurrentTime: leaf.NotAfter,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	return key{id.Namespace, id.Dataset}, malformed == nil && foreign == nil &&
		id.Cluster == s.cfg.Cluster && id.Namespace == secret.Namespace && GuardSecret(id.Dataset) == secret.Name
}
