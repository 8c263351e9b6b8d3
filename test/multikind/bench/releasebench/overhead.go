package releasebench

import (
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/multikind/internal/webapp"
)

type interval struct{ start, end time.Time }

// uncovered returns the part of i that none of the others overlaps.
func (i interval) uncovered(others []interval) (total time.Duration) {
	position := i.start
	for _, other := range slices.SortedFunc(slices.Values(others), func(a, b interval) int { return a.start.Compare(b.start) }) {
		if other.end.After(position) && other.start.Before(i.end) {
			total += max(0, other.start.Sub(position))
			position = other.end
		}
	}
	return total + max(0, i.end.Sub(position))
}

// podTimes holds the times at which a watch saw the pods of one cluster change. The API's timestamps have only seconds.
type podTimes map[types.UID]struct{ created, ready, deleted time.Time }

func (p podTimes) record(event watch.Event) {
	pod, ok := event.Object.(*corev1.Pod)
	if !ok {
		return
	}
	times, now := p[pod.UID], time.Now()
	if times.created.IsZero() {
		times.created = now
	}
	if times.ready.IsZero() && webapp.Ready(pod) {
		times.ready = now
	}
	if times.deleted.IsZero() && pod.DeletionTimestamp != nil {
		times.deleted = now
	}
	p[pod.UID] = times
}

// waits returns the pods' starts, and the configured drain time before each batch of deletions.
func (p podTimes) waits(drain time.Duration) (waits []interval) {
	var deletions []time.Time
	for _, times := range p {
		waits, deletions = append(waits, interval{times.created, times.ready}), append(deletions, times.deleted)
	}
	slices.SortFunc(deletions, time.Time.Compare)
	var batch time.Time
	for _, deleted := range deletions {
		if deleted.Sub(batch) > drain {
			batch, waits = deleted, append(waits, interval{deleted.Add(-drain), deleted})
		}
	}
	return waits
}

// oneClusterOverhead is the row whose goal is relative to Argo Rollouts, which also works in one cluster.
const oneClusterOverhead = "release/one-cluster/release/p50"

func (b *bench) measureOneCluster(ctx context.Context, s system) ([]report.Row, error) {
	rows, err := b.overheadIn(ctx, s, []string{canaryCluster})
	return rows[:min(len(rows), 2)], err
}

func (b *bench) measureOverhead(ctx context.Context, s system) ([]report.Row, error) {
	return b.overheadIn(ctx, s, clusters)
}

// overheadIn measures the time of a release in which no pod is starting and no configured wait is running.
func (b *bench) overheadIn(ctx context.Context, s system, clusters []string) ([]report.Row, error) {
	var drain time.Duration
	if s == (tripod{}) {
		drain = drainSeconds * time.Second
	}
	var releases [][]interval
	var waits []interval
	err := b.withApps(ctx, s, 1, webapp.App{Clusters: clusters}, func(apps []*webapp.App) (result error) {
		for _, cluster := range clusters {
			times := podTimes{}
			stop, err := webapp.Watch(ctx, b.env.Direct[cluster], &corev1.PodList{}, times.record, client.InNamespace(apps[0].Namespace))
			if err != nil {
				return err
			}
			defer func() {
				result = errors.Join(result, stop())
				waits = append(waits, times.waits(drain)...)
			}()
		}
		for range b.Rounds {
			stages, err := releaseNextBuild(ctx, s, apps[0])
			if err != nil {
				return err
			}
			releases = append(releases, stages)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	var perStage, perRelease, durations []float64
	for _, stages := range releases {
		for _, stage := range stages {
			perStage = append(perStage, stage.uncovered(waits).Seconds())
		}
		whole := interval{stages[0].start, stages[len(stages)-1].end}
		perRelease, durations = append(perRelease, whole.uncovered(waits).Seconds()), append(durations, whole.end.Sub(whole.start).Seconds())
	}
	b.logf("the stages of %s have the overheads %.2f s", s, perStage)
	rows := []report.Row{
		{Bench: "release/p50", Ours: stats.Median(perRelease), Unit: "s", Better: report.Lower, Rounds: len(releases)},
		{Bench: "release-including-waits/p50", Ours: stats.Median(durations), Unit: "s", Better: report.Lower, Rounds: len(releases)},
	}
	if s != (tripod{}) { // The peers' stages are whole clusters, and cannot be compared with Tripod's.
		return rows, nil
	}
	return append(rows,
		report.Row{Bench: "stage/p50", Ours: stats.Median(perStage), Unit: "s", Better: report.Lower, Rounds: len(releases), Goal: new(1.0)},
		report.Row{Bench: "stage/max", Ours: slices.Max(perStage), Unit: "s", Better: report.Lower, Rounds: len(releases), Goal: new(1.0)}), nil
}
