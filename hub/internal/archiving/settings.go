package archiving

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/crontab"
)

// settings are what a policy's Secrets and schedules resolve to. They are immutable.
type settings struct {
	uid        types.UID
	generation int64
	expires    time.Time

	key    archive.Key
	stores []archive.Store
	// lockDays is how long a store must lock its objects: for the window, and for the age of the base backup at its start.
	lockDays int32
	// invalid is set if a Secret cannot be used. The sidecars then keep their previous configuration.
	invalid problem
}

func (c *controller) settingsOf(ctx context.Context, policy *v1alpha1.BackupPolicy) (*settings, error) {
	name := cache.MetaObjectToName(policy)
	if cached, ok := c.settings.Load(name); ok {
		if s := cached.(*settings); s.uid == policy.UID && s.generation == policy.Generation && time.Now().Before(s.expires) {
			return s, nil
		}
	}
	secrets := map[string]map[string][]byte{}
	for _, name := range append(slices.Clone(policy.Spec.Stores), policy.Spec.Continuous.KeySecret) {
		var secret corev1.Secret
		if err := c.Client.Get(ctx, client.ObjectKey{Namespace: policy.Namespace, Name: name}, &secret); err == nil {
			secrets[name] = secret.Data
		} else if !apierrors.IsNotFound(err) {
			return nil, fmt.Errorf("cannot read Secret %s: %w", name, err)
		}
	}
	s := resolve(policy, secrets, time.Now())
	c.settings.Store(name, s)
	return s, nil
}

// resolve parses the Secrets of a policy. secrets lacks those that do not exist.
func resolve(policy *v1alpha1.BackupPolicy, secrets map[string]map[string][]byte, now time.Time) *settings {
	const day = 24 * time.Hour
	needed := policy.Spec.Continuous.Window() + longestBackupInterval(policy.Spec.Schedules, now)
	s := &settings{uid: policy.UID, generation: policy.Generation, expires: now.Add(pollInterval), lockDays: int32((needed + day - 1) / day)}
	for _, name := range policy.Spec.Stores {
		data, exists := secrets[name]
		store, err := archive.ParseStore(name, data)
		if !exists {
			err = fmt.Errorf("the store's Secret %s does not exist in the hub. Create it as docs/archiving.md describes", name)
		}
		if err != nil {
			s.invalid = problem{reasonInvalidSecret, err.Error()}
			return s
		}
		s.stores = append(s.stores, store)
	}
	name := policy.Spec.Continuous.KeySecret
	data, exists := secrets[name]
	key, err := archive.ParseKey(data[archive.KeyField])
	inUse := slices.ContainsFunc(policy.Status.Archives, func(a v1alpha1.Archive) bool { return a.LastBackup != nil })
	switch {
	case !exists && !inUse:
		s.invalid = problemf(reasonInvalidSecret, "the key's Secret %s does not exist in the hub. Create it with tripodctl archive-key %s/%s --create",
			name, policy.Namespace, name)
	case err != nil && !inUse:
		s.invalid = problemf(reasonInvalidSecret, "the key %q of Secret %s is invalid: %v", archive.KeyField, name, err)
	case inUse && (err != nil || policy.Status.PublicKey != "" && key.Recipient() != policy.Status.PublicKey):
		s.invalid = problemf(reasonKeyChanged, "Secret %s does not hold the key that encrypts the archives, whose public key is %s. "+
			"Re-create the Secret from your offline copy", name, policy.Status.PublicKey)
	default:
		s.key, s.expires = key, now.Add(deliveryInterval/2)
	}
	return s
}

// longestBackupInterval returns the longest time between two base backups of the most regular schedule.
func longestBackupInterval(schedules []v1alpha1.BackupSchedule, now time.Time) (shortest time.Duration) {
	const samples = 200 // more than a week of hourly backups
	for _, schedule := range schedules {
		times, err := crontab.Parse(schedule.Cron)
		if err != nil {
			continue // Admission refuses it.
		}
		var longest time.Duration
		for i, at := 0, times.Next(now.UTC()); i < samples && !at.IsZero(); i++ {
			next := times.Next(at)
			longest, at = max(longest, next.Sub(at)), next
		}
		if shortest == 0 || longest < shortest {
			shortest = longest
		}
	}
	return shortest
}

// config returns the sidecars' configuration, without the parts that depend on the replica.
func (s *settings) config(policy *v1alpha1.BackupPolicy) archive.Config {
	continuous := policy.Spec.Continuous
	config := archive.Config{Key: s.key, Stores: s.stores, Window: continuous.Window(), MaxLag: continuous.MaxLag(), RequestedAt: requestedAt(policy)}
	if continuous.LogBudget != nil {
		config.LogBudget = continuous.LogBudget.Value()
	}
	for _, schedule := range policy.Spec.Schedules {
		config.Schedules = append(config.Schedules, archive.Schedule{Cron: schedule.Cron, Keep: schedule.Keep()})
	}
	return config
}

// requestedAt is when the hub noticed the current value of the annotation tripod.dev/backup-request, or is zero.
func requestedAt(policy *v1alpha1.BackupPolicy) (at time.Time) {
	for _, store := range policy.Status.Stores {
		if store.LastStartedAt != nil && store.LastStartedAt.After(at) {
			at = store.LastStartedAt.UTC()
		}
	}
	return at
}
