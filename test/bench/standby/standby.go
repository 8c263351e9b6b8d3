// Package standby measures how soon a change of a standby application's object is in its copy,
// beside the same change written straight to the other cluster.
package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/load"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/scenario"
)

const (
	source, target, namespace = "north-1", "north-2", "measured"
	// pace lets each change find the fleet at rest.
	pace     = 100 * time.Millisecond
	patience = 5 * time.Minute
)

// sizes are the numbers of the application's objects.
var sizes = []int{10, 1000}

func row(size int, quantile string) string {
	return fmt.Sprintf("state/standby/change/%d-objects/%s", size, quantile)
}

// bench is a lab with one standby application.
type bench struct {
	report.Plan
	from, to kubernetes.Interface
	// events are those of the ConfigMaps in the target.
	events  watch.Interface
	objects int
}

// Run measures the rows that the plan wants, in a lab that it makes and removes.
func Run(ctx context.Context, plan report.Plan, config lab.Config) (err error) {
	wanted := slices.DeleteFunc(slices.Clone(sizes), func(size int) bool { return !plan.Wants(row(size, "p50")) && !plan.Wants(row(size, "p99")) })
	if len(wanted) == 0 {
		return nil
	}
	tell := func(line string) { fmt.Fprintln(plan.Progress, line) }
	defer func() { err = errors.Join(err, lab.Down(context.WithoutCancel(ctx), "", config.Name, tell)) }()
	f, err := scenario.Boot(ctx, config, tell)
	if err != nil {
		return err
	}
	b := &bench{Plan: plan}
	if err := b.protect(ctx, f); err != nil {
		return err
	}
	defer b.events.Stop()
	for _, size := range wanted {
		if err := b.grow(ctx, size); err != nil {
			return err
		}
		if err := b.measure(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) protect(ctx context.Context, f *scenario.Fleet) error {
	hub, err := f.API()
	if err != nil {
		return err
	}
	lent := metav1.ObjectMeta{Name: namespace, Labels: map[string]string{v1alpha1.LabelHubNamespace: "true"}}
	for center, client := range map[string]*kubernetes.Interface{source: &b.from, target: &b.to} {
		config, err := f.Lab.RESTConfig("direct-" + center)
		if err != nil {
			return err
		}
		config.QPS = -1
		if *client, err = kubernetes.NewForConfig(config); err != nil {
			return err
		}
		if _, err := (*client).CoreV1().Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: lent}, metav1.CreateOptions{}); err != nil {
			return err
		}
	}
	if b.events, err = b.to.CoreV1().ConfigMaps(namespace).Watch(ctx, metav1.ListOptions{}); err != nil {
		return err
	}
	return cmp.Or(
		create(ctx, b.to, "direct", nil),
		hub.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}),
		hub.Create(ctx, &v1alpha1.Application{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "shop"}, Spec: v1alpha1.ApplicationSpec{
			Failover: v1alpha1.FailoverPolicy{WithinRegion: v1alpha1.FailoverManual},
			Standby:  &v1alpha1.Standby{Selector: metav1.LabelSelector{MatchLabels: selected}, Clusters: []v1alpha1.StandbyCluster{{Name: source}, {Name: target}}},
		}}))
}

var selected = map[string]string{"app": "shop"}

func create(ctx context.Context, cluster kubernetes.Interface, name string, labels map[string]string) error {
	_, err := cluster.CoreV1().ConfigMaps(namespace).Create(ctx, &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels}, Data: map[string]string{"turn": "none", "settings": strings.Repeat("x", 1024)},
	}, metav1.CreateOptions{})
	return err
}

// grow returns when the application has so many objects, and the target their copies.
func (b *bench) grow(ctx context.Context, size int) error {
	missing := map[string]bool{}
	made := make(chan error, 1)
	first := b.objects
	for ; b.objects < size; b.objects++ {
		missing["c"+strconv.Itoa(b.objects)] = true
	}
	go func() {
		var err error
		for i := first; i < size && err == nil; i++ {
			err = create(ctx, b.from, "c"+strconv.Itoa(i), selected)
		}
		made <- err
	}()
	err := b.await(ctx, func(c *corev1.ConfigMap) bool { delete(missing, c.Name); return len(missing) == 0 })
	return cmp.Or(<-made, err)
}

func (b *bench) await(ctx context.Context, arrived func(*corev1.ConfigMap) bool) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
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
	var took [2][]time.Duration
	for turn := range 70 * b.Rounds {
		<-time.After(pace)
		cluster, name, value := []kubernetes.Interface{b.from, b.to}[turn%2], []string{"c0", "direct"}[turn%2], fmt.Sprint(b.objects, "-", turn)
		begun := time.Now()
		if _, err := cluster.CoreV1().ConfigMaps(namespace).Patch(ctx, name, types.MergePatchType,
			fmt.Appendf(nil, `{"data":{"turn":%q}}`, value), metav1.PatchOptions{}); err != nil {
			return err
		}
		if err := b.await(ctx, func(c *corev1.ConfigMap) bool { return c.Data["turn"] == value }); err != nil {
			return err
		}
		took[turn%2] = append(took[turn%2], time.Since(begun))
	}
	slices.Sort(took[0])
	slices.Sort(took[1])
	return cmp.Or(b.print("p50", 0.5, took), b.print("p99", 0.99, took))
}

func (b *bench) print(name string, quantile float64, took [2][]time.Duration) error {
	if !b.Wants(row(b.objects, name)) {
		return nil
	}
	return report.Row{Bench: row(b.objects, name), Unit: "s", Better: report.Lower, Ours: load.Quantile(took[0], quantile).Seconds(),
		Peer: "written to the cluster", Theirs: load.Quantile(took[1], quantile).Seconds()}.Print(b.Out)
}
