package view

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"

	"tripod.dev/tripod/test/bench/report"
)

const (
	rowEventP50 = "view/event-latency/p50"
	rowEventP99 = "view/event-latency/p99"
	// rowEventAdded is the way from the API server's event to the view's.
	rowEventAdded = "view/event-latency/added/p99"

	events = 500
)

func (c Config) listed() int     { return min(c.Pods, 10_000) }
func (c Config) listRow() string { return fmt.Sprint("view/list/", c.listed()) }

func (c Config) readRows() []string {
	return []string{c.listRow(), c.listRow() + "/protobuf", rowEventP50, rowEventP99, rowEventAdded}
}

// lister is a server and the encoding that it is asked for.
type lister struct {
	name, accept string
	client       kubernetes.Interface
}

// Name implements report.Bench.
func (l lister) Name() string { return l.name }

func (f *fleet) measureLists(ctx context.Context) error {
	ours := lister{f.Hub.Name(), runtime.ContentTypeJSON, f.view}
	for _, peer := range []struct{ suffix, accept string }{{"", runtime.ContentTypeJSON}, {"/protobuf", runtime.ContentTypeProtobuf}} {
		row := report.Measured[lister]{Name: f.listRow() + peer.suffix, Unit: "ms", Better: report.Lower, Measure: f.list}
		if !f.Wants(row.Name) {
			continue
		}
		if err := row.Run(ctx, f.Plan, ours, lister{f.Cluster.Name(), peer.accept, f.Direct}); err != nil {
			return err
		}
	}
	return nil
}

// list is the time to the last byte.
func (f *fleet) list(ctx context.Context, from lister) (float64, error) {
	began := time.Now()
	body, err := from.client.CoreV1().RESTClient().Get().Resource("pods").Param("limit", fmt.Sprint(f.listed())).SetHeader("Accept", from.accept).Stream(ctx)
	if err != nil {
		return 0, err
	}
	defer body.Close()
	size, err := io.Copy(io.Discard, body)
	fmt.Fprintf(f.Progress, "%s sent %d bytes a pod\n", from.name, size/int64(f.listed()))
	return milliseconds(time.Since(began)), err
}

// measureEvents times each write in the cluster until a watch of the view has it, and
// until a watch of the API server has it.
func (f *fleet) measureEvents(ctx context.Context) error {
	if !f.Wants(rowEventP50) && !f.Wants(rowEventP99) && !f.Wants(rowEventAdded) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	inView, viewErr := arrivals(ctx, f.view)
	inCluster, err := arrivals(ctx, f.Direct)
	if err = errors.Join(err, viewErr); err != nil {
		return err
	}
	var ours, theirs, added []float64
	for i := range events {
		object := configMap(i)
		object.Namespace = corev1.NamespaceDefault
		began := time.Now()
		if _, err := f.Direct.CoreV1().ConfigMaps(object.Namespace).Create(ctx, object, metav1.CreateOptions{}); err != nil {
			return fmt.Errorf("cause an event: %w", err)
		}
		viewed, direct := <-inView, <-inCluster
		if viewed.IsZero() || direct.IsZero() {
			return fmt.Errorf("a watch ended after %d of %d events", i, events)
		}
		ours, theirs = append(ours, milliseconds(viewed.Sub(began))), append(theirs, milliseconds(direct.Sub(began)))
		added = append(added, milliseconds(viewed.Sub(direct)))
	}
	median := latencyRow(rowEventP50, 50, ours, f.Cluster.Name(), theirs)
	median.Goal = new(median.Theirs)
	return errors.Join(
		f.printRow(median),
		f.printRow(latencyRow(rowEventP99, 99, ours, f.Cluster.Name(), theirs)),
		f.printRow(latencyRow(rowEventAdded, 99, added, f.Cluster.Name(), theirs)),
	)
}

// arrivals tells when each new ConfigMap is seen, and is closed when the watch ends.
func arrivals(ctx context.Context, client kubernetes.Interface) (<-chan time.Time, error) {
	watcher, err := client.CoreV1().ConfigMaps(corev1.NamespaceDefault).Watch(ctx, metav1.ListOptions{LabelSelector: "app", ResourceVersion: "0"})
	if err != nil {
		return nil, fmt.Errorf("watch ConfigMaps: %w", err)
	}
	times := make(chan time.Time, events)
	go func() {
		defer close(times)
		for event := range watcher.ResultChan() {
			if event.Type == watch.Added {
				times <- time.Now()
			}
		}
	}()
	return times, nil
}
