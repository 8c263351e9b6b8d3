package scenario

import (
	"context"
	"strings"

	"tripod.dev/tripod/test/workload"
)

// cnpgWorkload is the mixed DDL workload on a CloudNativePG database.
type cnpgWorkload struct {
	fleet *cnpgFleet
	load  *workload.Workload
	run   *workload.Run
}

func (f *cnpgFleet) newWorkload(seed uint64) *cnpgWorkload {
	w := &cnpgWorkload{fleet: f, load: workload.New(workload.Config{Dialect: workload.PostgreSQL, Seed: seed, Clients: 1})}
	noError(f.t, w.load.CreateSchema(f.t.Context(), f.workloadDB(cnpgHome)))
	return w
}

// start returns when the client has sent every kind of statement. The client continues until it is stopped or disconnected.
func (w *cnpgWorkload) start(primary string) {
	f := w.fleet
	var err error
	w.run, err = w.load.Start(f.t.Context(), f.workloadDB(primary))
	noError(f.t, err)
	f.eventually("the workload has sent every kind of statement", func(context.Context) (string, error) {
		if w.run.Acknowledged() < w.load.Cycle() {
			return "it is in its first cycle", nil
		}
		return "", nil
	})
}

func (w *cnpgWorkload) stop() {
	w.run.Stop()
	noError(w.fleet.t, w.run.Wait())
}

// verify stops the client, and requires every acknowledged statement on the primary and the same contents on the replicas.
func (w *cnpgWorkload) verify(primary string, replicas ...string) {
	w.stop()
	f := w.fleet
	want, err := workload.Read(f.t.Context(), workload.PostgreSQL, f.workloadDB(primary))
	noError(f.t, err)
	noError(f.t, w.load.Verify(want))
	for _, replica := range replicas {
		db := f.workloadDB(replica)
		f.eventually(replica+" has the primary's schema and rows", func(ctx context.Context) (string, error) {
			got, err := workload.Read(ctx, workload.PostgreSQL, db)
			if err != nil {
				return "", err
			}
			return strings.Join(workload.Diff(want, got), "; "), nil
		})
	}
}
