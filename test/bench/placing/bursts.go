package placing

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"tripod.dev/tripod/test/bench/process"
	"tripod.dev/tripod/test/bench/report"
)

// region is that of the real cluster.
const region = "here"

func (b *bench) measureBursts(ctx context.Context) error {
	burst := func(n, clients int) func(context.Context, *way) (time.Duration, error) {
		return func(ctx context.Context, w *way) (time.Duration, error) {
			_, took, err := b.burst(ctx, w, n, clients)
			return took, err
		}
	}
	for _, row := range []struct {
		name string
		once bool
		do   func(context.Context, *way) (time.Duration, error)
	}{
		{fmt.Sprint("burst/", b.Unit), false, burst(b.Unit, 1)},
		{fmt.Sprint("burst/", b.Unit, "/c=16"), false, burst(b.Unit, 16)},
		{fmt.Sprint("burst/", 10*b.Unit), true, burst(10*b.Unit, 1)},
		{fmt.Sprint("applications/", b.Unit), true, func(ctx context.Context, w *way) (time.Duration, error) { return b.applications(ctx, w, b.Unit) }},
	} {
		measured := report.Measured[*way]{Name: b.row(row.name), Unit: "s", Better: report.Lower, Once: row.once,
			Measure: func(ctx context.Context, w *way) (float64, error) {
				defer b.account()()
				took, err := row.do(ctx, w)
				return took.Seconds(), cmp.Or(err, b.verifyRoles(ctx))
			}}
		if !b.Wants(measured.Name) {
			continue
		}
		if err := measured.Run(ctx, b.Plan, b.placed, b.direct); err != nil {
			return err
		}
	}
	return nil
}

// account tells on which programs processor time is spent until done is called.
func (b *bench) account() (done func()) {
	used := func() (seconds []float64) {
		for _, id := range append(b.Hub.Processes(), b.Cluster.Processes()...) {
			so, _ := process.ProcessorTime(id) // a process that has ended fails the row
			seconds = append(seconds, so.Seconds())
		}
		return seconds
	}
	before := used()
	return func() {
		spent := used()
		for i := range spent {
			spent[i] -= before[i]
		}
		hub, cluster := spent[:b.Members], spent[b.Members:]
		fmt.Fprintf(b.Progress, "processor seconds: hub members %.2f, etcd %.2f, kube-apiserver %.2f, agent %.2f\n", hub, cluster[0], cluster[1], cluster[2])
	}
}

// burst makes a namespace with n ConfigMaps, and returns when the cluster has them.
func (b *bench) burst(ctx context.Context, w *way, n, clients int) (namespace string, took time.Duration, err error) {
	took, err = b.arrivals.added.time(ctx, n, func() (err error) {
		if namespace, err = b.team(ctx, w, region, oneConfigMap); err != nil {
			return err
		}
		return each(n-1, clients, func(i int) error { return w.Create(ctx, configMap(namespace, i+1)) })
	})
	if w.places {
		b.templates += n
	}
	return namespace, took, err
}

func (b *bench) applications(ctx context.Context, w *way, n int) (time.Duration, error) {
	if w.places {
		b.templates += 3 * n
	}
	return b.arrivals.added.time(ctx, 3*n, func() error {
		return each(n, 1, func(int) error {
			_, err := b.team(ctx, w, region, application)
			return err
		})
	})
}
