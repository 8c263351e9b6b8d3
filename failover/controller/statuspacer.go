package controller

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover"
)

// statusPacer paces the status updates that no decision waits for: the status of applications and plans, and
// the observed state of replicas.
//
// The loss of one cluster changes a thousand of them at the moment when the hub is busiest. A hub that
// falls behind on them classifies more clusters as silent, which changes them all again. So updates are
// written in batches, each followed by a pause as long as the batch took. While decisions are pending,
// only a few are written per second. The next turn requests the skipped updates again.
//
// Only the controller's loop uses it.
type statusPacer struct {
	started   time.Duration // of the last batch, on the controller's clock
	notBefore time.Duration // no batch starts before this time
	// after is the last chosen object. The next batch continues behind it, so an object that changes
	// constantly delays no other.
	after   string
	writing bool
}

const (
	// unpacedUpdates updates are always written immediately, so a small fleet is never late.
	unpacedUpdates  = 8
	updateBatchSize = 32
	// updateInterval is the interval between batches while decisions are pending.
	updateInterval = time.Second
)

// choose returns the updates to write in the turn that produced e.
func (a *statusPacer) choose(e failover.Effects, now time.Duration) []client.Object {
	all, decisions := updatesOf(e)
	if len(all) <= unpacedUpdates {
		return all
	}
	if now < a.notBefore || decisions && a.notBefore > 0 && now-a.started < updateInterval {
		return nil
	}
	a.started, a.writing = now, true
	slices.SortFunc(all, func(x, y client.Object) int { return strings.Compare(updateKey(x), updateKey(y)) })
	first, _ := slices.BinarySearchFunc(all, a.after, func(x client.Object, after string) int {
		if updateKey(x) <= after {
			return -1
		}
		return 1
	})
	batch := slices.Concat(all[first:], all[:first])
	size := updateBatchSize
	if decisions {
		size = unpacedUpdates
	}
	batch = batch[:min(size, len(batch))]
	a.after = updateKey(batch[len(batch)-1])
	return batch
}

// written records that a turn's writes have ended.
func (a *statusPacer) written(now time.Duration) {
	if a.writing {
		a.writing = false
		a.notBefore = now + (now - a.started)
	}
}

// updatesOf returns the informational updates among the effects, and whether there are also decisions.
func updatesOf(e failover.Effects) (all []client.Object, decisions bool) {
	for _, d := range e.Datasets {
		if e.Reported[client.ObjectKeyFromObject(d)] {
			all = append(all, d)
		}
	}
	for _, app := range e.Applications {
		all = append(all, app)
	}
	for _, p := range e.Plans {
		all = append(all, p)
	}
	return all, len(e.Reported) < len(e.Datasets) || len(e.Create)+len(e.Runs)+len(e.Services)+len(e.KeySpaces) > 0
}

// updateKey sorts by name first, so that a dataset and its application are usually updated together.
func updateKey(o client.Object) string {
	return o.GetNamespace() + "/" + o.GetName() + "/" + reflect.TypeOf(o).String()
}

// ofKind filters the updates by kind.
func ofKind[T client.Object](updates []client.Object) []T {
	var out []T
	for _, o := range updates {
		if t, ok := o.(T); ok {
			out = append(out, t)
		}
	}
	return out
}
