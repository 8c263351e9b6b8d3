package removal

import (
	"context"
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/takeover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// affectedApplication is an Application that has the dataset.
type affectedApplication struct {
	v1alpha1.Application
	// last is true if the Application cannot move without the database.
	last bool
}

// affectedApplications reads the Applications that have the dataset.
func (db *database) affectedApplications(ctx context.Context) ([]affectedApplication, error) {
	var all v1alpha1.ApplicationList
	if err := db.hub.api.List(ctx, &all, client.InNamespace(db.dataset.Namespace)); err != nil {
		return nil, err
	}
	var affected []affectedApplication
	for _, app := range all.Items {
		if !slices.Contains(app.Spec.Datasets, db.dataset.Name) {
			continue
		}
		last, err := db.isLast(ctx, &app)
		if err != nil {
			return nil, err
		}
		affected = append(affected, affectedApplication{Application: app, last: last})
	}
	return affected, nil
}

// isLast is true if an Application cannot move without the database. That includes one whose other Datasets are the
// volumes of the database's clients, because a failover would start those clients where they have no database.
func (db *database) isLast(ctx context.Context, app *v1alpha1.Application) (bool, error) {
	movesClients := takeover.CreatedByProtect(app) && takeover.MovesWorkloads(app) && app.Name == db.dataset.Name
	for _, name := range app.Spec.Datasets {
		if name == db.dataset.Name {
			continue
		}
		if !movesClients {
			return false, nil
		}
		var other v1alpha1.Dataset
		err := db.hub.api.Get(ctx, client.ObjectKey{Namespace: app.Namespace, Name: name}, &other)
		if client.IgnoreNotFound(err) != nil {
			return false, fmt.Errorf("read Dataset %s of Application %s: %w", name, app.Name, err)
		}
		if err == nil && len(takeover.ClaimsOf(&other, db.primary)) == 0 {
			return false, nil
		}
	}
	return true, nil
}

// pinRoutes keeps the routes that follow the database from moving to a cluster without it. It comes before the
// restart, so that clients have to reconnect only once.
func (db *database) pinRoutes(ctx context.Context, s *Steps, apps []affectedApplication) error {
	var routes v1alpha1.GlobalServiceList
	err := db.hub.api.List(ctx, &routes, client.InNamespace(db.dataset.Namespace))
	for _, g := range routes.Items {
		i := slices.IndexFunc(apps, func(app affectedApplication) bool { return slices.Contains(app.Spec.Services, g.Name) })
		if i < 0 || g.Spec.Mode.ServesEverywhere() {
			continue
		}
		last := apps[i].last
		direct := slices.ContainsFunc(g.Spec.Endpoints, func(e v1alpha1.ServiceEndpoint) bool { return e.Target() == db.dataset.Member(db.primary).Address })
		if g.HasDriver(v1alpha1.TrafficService) && (last || direct) {
			if db.releaseServices(ctx, s, &g); len(g.Spec.Drivers) == 1 {
				continue // That step deletes the GlobalService.
			}
		}
		if last {
			db.hub.pinRoute(s, &g, db.primary)
		}
	}
	return err
}

func (db *database) leaveApplications(s *Steps, apps []affectedApplication) {
	for _, affected := range apps {
		app, last := affected.Application, affected.last
		deleted := last && takeover.CreatedByProtect(&app)
		pinned := deleted && app.Spec.Standby != nil || last && takeover.MovesWorkloads(&app)
		if pinned {
			s.Note("The workloads of Application %s keep running in cluster %s. Deploy future updates to that cluster. "+
				"You can delete the stopped copies in the other clusters.", app.Name, db.primary)
		}
		if deleted && len(app.Spec.Datasets) > 1 {
			s.Note("The Datasets of those workloads' volumes stay, and keep the volumes writable only in cluster %s. They no longer fail over.", db.primary)
		}
		if deleted {
			s.Add(func(ctx context.Context) error { return procedure.DeleteAndAwait(ctx, db.hub.api, &app) },
				"delete Application %s, which `tripodctl protect` created", app.Name)
			continue
		}
		s.Add(func(ctx context.Context) error {
			return procedure.Edit(ctx, db.hub.api, &app, func() error {
				app.Spec.Datasets = slices.DeleteFunc(app.Spec.Datasets, func(name string) bool { return name == db.dataset.Name })
				if db.placement != nil && takeover.IsOwnPlacement(db.placement) { // A later step deletes it.
					app.Spec.Placements = slices.DeleteFunc(app.Spec.Placements, func(name string) bool { return name == db.placement.Name })
				}
				if pinned {
					app.Spec.Standby = nil
				}
				return nil
			})
		}, "remove the dataset from Application %s", app.Name)
	}
}

// leaveStandby stops copying workloads to a cluster that loses its replicas of their datasets.
func (h *Hub) leaveStandby(s *Steps, app *v1alpha1.Application, cluster string) {
	if app.Spec.Standby == nil || len(app.Spec.Datasets) == 0 || !slices.Contains(app.Spec.Standby.ClusterNames(), cluster) {
		return
	}
	s.Add(func(ctx context.Context) error {
		return procedure.Edit(ctx, h.api, app, func() error {
			if standby := app.Spec.Standby; standby != nil {
				standby.Clusters = slices.DeleteFunc(standby.Clusters, func(c v1alpha1.StandbyCluster) bool { return c.Name == cluster })
				if len(standby.Clusters) < 2 {
					app.Spec.Standby = nil
				}
			}
			return nil
		})
	}, "stop copying the workloads of Application %s/%s to standby cluster %s; the existing stopped copies are not deleted", app.Namespace, app.Name, cluster)
}
