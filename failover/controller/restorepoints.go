package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
	dbarchive "tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/cells/restorepoint"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
	"tripod.dev/tripod/internal/retry/backoff"
)

const (
	defaultRestorePointSeconds = 300
	// firstRestorePointRetry doubles up to the interval, because a failed attempt may have paused the other cells.
	firstRestorePointRetry = 5 * time.Second
	// restorePointFailuresToReport keeps a single slow commit from causing an Event.
	restorePointFailuresToReport = 3
)

// restorePoints records the restore points of the KeySpaces whose cells are archived. They need no write to the hub.
type restorePoints struct {
	*Controller
	overdue *prometheus.GaugeVec
	pauses  *prometheus.HistogramVec

	mu        sync.Mutex
	schedules map[types.NamespacedName]*pointSchedule
}

// pointSchedule has the uptimes of one KeySpace's latest success, or of when it was first seen, and of its next attempt.
type pointSchedule struct {
	succeeded, next time.Duration
	failures        int
	running         bool
}

func newRestorePoints(c *Controller) *restorePoints {
	labels := []string{"namespace", "keyspace"}
	return &restorePoints{Controller: c,
		overdue: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tripod_keyspace_restore_point_overdue_seconds",
			Help: "Time by which a KeySpace's next restore point is late. Reported by the leader while a cell is archived."}, labels),
		pauses: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "tripod_keyspace_restore_point_pause_seconds",
			Help: "Longest time for which a recorded restore point paused the commits of a cell.", Buckets: prometheus.LinearBuckets(0.025, 0.025, 8)}, labels),
	}
}

// start begins the attempts that are due, and forgets the KeySpaces that are not listed.
func (p *restorePoints) start(ctx context.Context, keySpaces []*v1alpha1.KeySpace, datasetOf func(types.NamespacedName) *v1alpha1.Dataset) {
	p.mu.Lock()
	defer p.mu.Unlock()
	previous, now := p.schedules, p.uptime()
	p.schedules = map[types.NamespacedName]*pointSchedule{}
	for _, k := range keySpaces {
		datasets, wanted := map[string]*v1alpha1.Dataset{}, false
		for _, cell := range k.Spec.Cells {
			datasets[cell.Name] = datasetOf(types.NamespacedName{Namespace: k.Namespace, Name: cell.Name})
			wanted = wanted || isArchived(datasets[cell.Name])
		}
		if !wanted {
			continue
		}
		name, interval := client.ObjectKeyFromObject(k), time.Duration(cmp.Or(k.Spec.RestorePointSeconds, defaultRestorePointSeconds))*time.Second
		s := cmp.Or(previous[name], &pointSchedule{succeeded: now})
		p.schedules[name] = s
		delete(previous, name)
		p.overdue.WithLabelValues(k.Namespace, k.Name).Set(max(0, now-s.succeeded-interval).Seconds())
		// A shorter interval applies at once.
		if s.next = min(s.next, now+interval); !s.running && now >= s.next {
			s.running = true
			p.sender.running.Go(func() { p.finish(ctx, name, s, interval, p.recordPoint(ctx, k, datasets)) })
		}
	}
	for name := range previous {
		p.overdue.DeleteLabelValues(name.Namespace, name.Name)
	}
}

func isArchived(d *v1alpha1.Dataset) bool {
	return d != nil && d.Status.Archiver != nil && d.Status.Archiver.Policy != ""
}

// cellDatasets returns a function that finds the PostgreSQL Dataset of a cell's Application, or nil.
func cellDatasets(s *failover.Snapshot) func(types.NamespacedName) *v1alpha1.Dataset {
	return func(name types.NamespacedName) *v1alpha1.Dataset {
		if app := s.FindApplication(name); app != nil {
			datasets := s.DatasetsOf(app)
			if i := slices.IndexFunc(datasets, func(d *v1alpha1.Dataset) bool { return d.Spec.Driver == "postgresql" }); i >= 0 {
				return datasets[i]
			}
		}
		return nil
	}
}

func (p *restorePoints) finish(ctx context.Context, name types.NamespacedName, s *pointSchedule, interval time.Duration, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now, reported := p.uptime(), s.failures >= restorePointFailuresToReport
	s.running = false
	if err == nil {
		s.succeeded, s.next, s.failures = now, now+interval, 0
		if reported {
			p.recordAbout(ctx, "KeySpace", name, corev1.EventTypeNormal, "RestorePointRecorded", "restore points are recorded again")
		}
		return
	}
	s.failures++
	s.next = now + backoff.Exponential{Initial: firstRestorePointRetry, Max: interval}.After(s.failures)
	p.log.Info("cannot record a restore point", "keyspace", name.String(), "error", err)
	if s.failures == restorePointFailuresToReport {
		p.recordAbout(ctx, "KeySpace", name, corev1.EventTypeWarning, "RestorePointFailed", "cannot record a restore point: "+err.Error())
	}
}

func (p *restorePoints) recordPoint(ctx context.Context, k *v1alpha1.KeySpace, datasets map[string]*v1alpha1.Dataset) error {
	point, err := plannedPoint(k, datasets)
	if err != nil {
		return err
	}
	_, pause, err := restorepoint.Recorder{
		Send: func(ctx context.Context, cell string, request cellcommand.Request) (cellcommand.Response, error) {
			return p.sendToCell(ctx, datasets[cell], request)
		},
		// A move changes nothing in a database before its epoch is committed.
		CheckMap: func(ctx context.Context) error {
			var current v1alpha1.KeySpace
			err := p.client.Get(ctx, client.ObjectKeyFromObject(k), &current)
			if err == nil && (current.UID != k.UID || current.Status.Epoch != k.Status.Epoch) {
				return errors.New("the slot map has changed meanwhile")
			}
			return err
		},
	}.Record(ctx, point)
	if err == nil {
		p.pauses.WithLabelValues(k.Namespace, k.Name).Observe(pause.Seconds())
	}
	return err
}

// plannedPoint returns a point without the cells' times, or says why the cells have no common state now.
func plannedPoint(k *v1alpha1.KeySpace, datasets map[string]*v1alpha1.Dataset) (dbarchive.Point, error) {
	point := dbarchive.Point{KeySpace: k.Name, Time: time.Now().UTC().Truncate(time.Millisecond),
		Epoch: k.Status.Epoch, Scheme: keyspaces.Scheme(k), Slots: keyspaces.Map(k)}
	if k.Status.Move != nil || len(point.Slots) == 0 {
		return point, errors.New("slots are moving, or are not assigned yet")
	}
	for _, cell := range k.Spec.Cells {
		d, i := datasets[cell.Name], slices.IndexFunc(k.Status.Cells, func(c v1alpha1.CellStatus) bool { return c.Name == cell.Name })
		switch {
		case !isArchived(d):
			return point, fmt.Errorf("cell %s is not archived. Create a BackupPolicy with spec.continuous for its Application", cell.Name)
		case d.Status.Phase != v1alpha1.DatasetSteady:
			return point, fmt.Errorf("cell %s has no steady primary", cell.Name)
		case cell.Role != v1alpha1.CellGlobal && (i < 0 || k.Status.Cells[i].Epoch != k.Status.Epoch):
			return point, fmt.Errorf("cell %s has not confirmed the slot map", cell.Name)
		}
		point.Cells = append(point.Cells, dbarchive.PointCell{Name: cell.Name, Archive: dbarchive.ID{Namespace: d.Namespace, Dataset: d.Name, UID: string(d.UID)}})
	}
	return point, nil
}

func (p *restorePoints) sendToCell(ctx context.Context, d *v1alpha1.Dataset, request cellcommand.Request) (cellcommand.Response, error) {
	command := failover.Command{ID: fmt.Sprintf("point:%s/%s/%s", d.UID, request.PointName, request.Step), Step: string(request.Step), Verb: failover.VerbCell,
		Cell: &request, Bound: 5 * time.Second, Cluster: d.Status.Primary, Primary: d.Status.Primary, Dataset: client.ObjectKeyFromObject(d), Epoch: d.Status.Epoch}
	wire := directive(command, d)
	wire.Incarnation, wire.Term = p.cfg.Incarnation(), p.cfg.Term()
	result, err := p.sender.exchange(ctx, command, wire)
	if err != nil || result.Cell == nil {
		return cellcommand.Response{}, cmp.Or(err, errors.New(result.Message))
	}
	return *result.Cell, nil
}
