// Package standby measures how soon a change of a standby application's object is in its copy,
// beside the same change written straight to the other cluster.
package standby

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/scenario"
)

const (
	source, target, application = "north-1", "north-2", "shop"
	// Beside goalSize objects, the median change may take goalRatio times as long as a direct write.
	goalSize, goalRatio = 10_000, 2.5
	// pace lets each change find the fleet at rest.
	pace    = 100 * time.Millisecond
	timeout = 5 * time.Minute
)

// sizes are the numbers of the application's objects.
var sizes = []int{10, 1000, goalSize}

func row(size int, quantile string) string {
	return fmt.Sprintf("state/standby/change/%d-objects/%s", size, quantile)
}

// bench is a lab with a standby application for each size.
type bench struct {
	report.Plan
	hub      client.Client
	from, to kubernetes.Interface
	// events are those of the ConfigMaps in the target.
	events    watch.Interface
	objects   int
	namespace string
}

// Run measures the rows that the plan wants. The caller removes the lab.
func Run(ctx context.Context, plan report.Plan, config lab.Config) error {
	wanted := slices.DeleteFunc(slices.Clone(sizes), func(size int) bool { return !plan.Wants(row(size, "p50")) && !plan.Wants(row(size, "p99")) })
	if len(wanted) == 0 {
		return nil
	}
	f, err := scenario.Boot(ctx, config, func(line string) { fmt.Fprintln(plan.Progress, line) })
	if err != nil {
		return err
	}
	b := &bench{Plan: plan}
	if err := b.connect(f); err != nil {
		return err
	}
	for _, size := range wanted {
		b.objects, b.namespace = size, "measured-"+strconv.Itoa(size)
		for _, step := range []func(context.Context) error{b.populate, b.protect, b.measure} {
			if err := step(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

func (b *bench) connect(f *scenario.Fleet) (err error) {
	for center, cluster := range map[string]*kubernetes.Interface{source: &b.from, target: &b.to} {
		config, err := f.Lab.RESTConfig("direct-" + center)
		if err != nil {
			return err
		}
		config.QPS = -1
		if *cluster, err = kubernetes.NewForConfig(config); err != nil {
			return err
		}
	}
	b.hub, err = f.API()
	return err
}

var selected = map[string]string{"app": application}

// populate creates the objects and their copies in parallel, which needs fewer requests than the hub's initial sync.
// It leaves only the copy of the measured object to the hub.
func (b *bench) populate(ctx context.Context) error {
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: b.namespace, Labels: map[string]string{v1alpha1.LabelHubNamespace: "true"}}}
	for _, cluster := range []kubernetes.Interface{b.from, b.to} {
		if _, err := cluster.CoreV1().Namespaces().Create(ctx, namespace, metav1.CreateOptions{}); err != nil {
			return err
		}
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(64)
	data := map[string]string{"turn": "none", "settings": strings.Repeat("x", 1024)}
	create := func(cluster kubernetes.Interface, metadata metav1.ObjectMeta) {
		group.Go(func() error {
			_, err := cluster.CoreV1().ConfigMaps(b.namespace).Create(ctx, &corev1.ConfigMap{ObjectMeta: metadata, Data: data}, metav1.CreateOptions{})
			return err
		})
	}
	create(b.to, metav1.ObjectMeta{Name: "direct"})
	for i := range b.objects {
		metadata := metav1.ObjectMeta{Name: "c" + strconv.Itoa(i), Labels: selected}
		create(b.from, metadata)
		if i > 0 {
			metadata.Annotations = map[string]string{v1alpha1.AnnotationStandby: application + "/1/" + source}
			create(b.to, metadata)
		}
	}
	return group.Wait()
}

// protect creates the Application, and returns when the hub counts all objects in both clusters.
func (b *bench) protect(ctx context.Context) error {
	app := &v1alpha1.Application{ObjectMeta: metav1.ObjectMeta{Namespace: b.namespace, Name: application}, Spec: v1alpha1.ApplicationSpec{
		Failover: v1alpha1.FailoverPolicy{WithinRegion: v1alpha1.FailoverManual},
		Standby:  &v1alpha1.Standby{Selector: metav1.LabelSelector{MatchLabels: selected}, Clusters: []v1alpha1.StandbyCluster{{Name: source}, {Name: target}}},
	}}
	if err := cmp.Or(b.hub.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: b.namespace}}), b.hub.Create(ctx, app)); err != nil {
		return err
	}
	incomplete := func(c v1alpha1.StandbyClusterStatus) bool { return int(c.Objects) != b.objects }
	err := wait.PollUntilContextTimeout(ctx, pace, timeout, true, func(ctx context.Context) (bool, error) {
		return b.hub.Get(ctx, client.ObjectKeyFromObject(app), app) == nil && meta.IsStatusConditionTrue(app.Status.Conditions, v1alpha1.ConditionStandbyReady) &&
			!slices.ContainsFunc(app.Status.Standby.Clusters, incomplete), nil
	})
	if err != nil {
		return fmt.Errorf("wait for %d standby objects (the conditions are %v): %w", b.objects, app.Status.Conditions, err)
	}
	return nil
}

func (b *bench) await(ctx context.Context, arrived func(*corev1.ConfigMap) bool) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		select {
		case event := <-b.events.ResultChan():
			c, ok := event.Object.(*corev1.ConfigMap)
			if !ok {
				return fmt.Errorf("the watch of %s has ended: %v", target, event.Object)
			}
			if arrived(c) {
				return nil
			}
		case <-ctx.Done():
			return fmt.Errorf("wait for a ConfigMap in %s: %w", target, ctx.Err())
		}
	}
}

// measure changes one ConfigMap on each way in turn, and times it to its event in the target.
func (b *bench) measure(ctx context.Context) error {
	configMaps := b.to.CoreV1().ConfigMaps(b.namespace)
	current, err := configMaps.List(ctx, metav1.ListOptions{Limit: 1})
	if err != nil {
		return err
	}
	if b.events, err = configMaps.Watch(ctx, metav1.ListOptions{ResourceVersion: current.ResourceVersion}); err != nil {
		return err
	}
	defer b.events.Stop()
	var took [2][]time.Duration
	for turn := range 70 * b.Rounds {
		<-time.After(pace)
		cluster, name, value := []kubernetes.Interface{b.from, b.to}[turn%2], []string{"c0", "direct"}[turn%2], fmt.Sprint(b.objects, "-", turn)
		begun := time.Now()
		if _, err := cluster.CoreV1().ConfigMaps(b.namespace).Patch(ctx, name, types.MergePatchType,
			fmt.Appendf(nil, `{"data":{"turn":%q}}`, value), metav1.PatchOptions{}); err != nil {
			return err
		}
		if err := b.await(ctx, func(c *corev1.ConfigMap) bool { return c.Data["turn"] == value }); err != nil {
			return err
		}
		took[turn%2] = append(took[turn%2], time.Since(begun))
	}
	return cmp.Or(b.print(50, took), b.print(99, took))
}

func (b *bench) print(p int, took [2][]time.Duration) error {
	name := fmt.Sprint("p", p)
	if !b.Wants(row(b.objects, name)) {
		return nil
	}
	r := report.Row{Bench: row(b.objects, name), Unit: "s", Better: report.Lower, Ours: stats.Percentile(took[0], p).Seconds(),
		Rounds: len(took[0]), Peer: "written to the cluster", Theirs: stats.Percentile(took[1], p).Seconds()}
	if b.objects == goalSize && name == "p50" {
		r.Goal = new(goalRatio * r.Theirs)
	}
	return r.Print(b.Out)
}
