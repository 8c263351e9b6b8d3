// Package volumes measures the lab's storage beside the plain tools. Tripod itself moves no byte
// of a volume: these are the figures of the storage that the scenarios are played on.
package volumes

import (
	"context"
	"errors"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/lab"
)

const (
	snapshotRow = "state/snapshot/10GB"
	onlyCenter  = "north-1"
)

var (
	claims    = schema.GroupVersionResource{Version: "v1", Resource: "persistentvolumeclaims"}
	snapshots = schema.GroupVersionResource{Group: "snapshot.storage.k8s.io", Version: "v1", Resource: "volumesnapshots"}
)

// way is one way to do what a row measures.
type way struct {
	name string
	do   func(context.Context) error
}

// Name implements report.Bench.
func (w way) Name() string { return w.name }

// Snapshot measures the time from a VolumeSnapshot's creation until it is ready, in a lab of one
// center that it removes afterwards.
func Snapshot(ctx context.Context, plan report.Plan, config lab.Config) (err error) {
	if !plan.Wants(snapshotRow) {
		return nil
	}
	config.Centers, config.Hub, config.Storage = []string{onlyCenter}, new(false), true
	defer func() { err = errors.Join(err, lab.Down(context.WithoutCancel(ctx), "", config.Name, nil)) }()
	l, err := lab.Up(ctx, config, func(line string) { fmt.Fprintln(plan.Progress, line) })
	if err != nil {
		return err
	}
	rest, err := l.RESTConfig(lab.DirectContext(onlyCenter))
	if err != nil {
		return err
	}
	rest.QPS = -1
	b := bed{lab: l, api: dynamic.NewForConfigOrDie(rest)}
	if err := b.fill(ctx); err != nil {
		return err
	}
	ours := way{"VolumeSnapshot", func(ctx context.Context) error {
		return b.create(ctx, snapshots, `{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot, metadata: {generateName: s-},
  spec: {source: {persistentVolumeClaimName: data}}}`, "readyToUse", true)
	}}
	peer := way{"btrfs subvolume snapshot", func(ctx context.Context) error {
		return b.shell(ctx, "btrfs subvolume snapshot -r volumes/* snapshots/plain-$$")
	}}
	return report.Measured[way]{Name: snapshotRow, Unit: "s", Better: report.Lower, Measure: b.timed}.Run(ctx, plan, ours, peer)
}

// bed is a cluster with one claim.
type bed struct {
	lab *lab.Lab
	api dynamic.Interface
}

func (b bed) fill(ctx context.Context) error {
	err := b.create(ctx, claims, `{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data},
  spec: {accessModes: [ReadWriteOnce], storageClassName: btrfs, resources: {requests: {storage: 11Gi}}}}`, "phase", "Bound")
	if err != nil {
		return err
	}
	// The file system does not compress, so zeros are data like any other.
	return b.shell(ctx, "cd volumes/* && for n in $(seq 100); do dd if=/dev/zero of=$n bs=1000000 count=100 status=none || exit; done && sync -f .")
}

// timed has a megabyte wait in memory, as on a volume that is in use.
func (b bed) timed(ctx context.Context, w way) (float64, error) {
	if err := b.shell(ctx, "cd volumes/* && dd if=/dev/urandom of=1 bs=1000000 count=1 conv=notrunc status=none"); err != nil {
		return 0, err
	}
	began := time.Now()
	err := w.do(ctx)
	return time.Since(began).Seconds(), err
}

func (b bed) shell(ctx context.Context, line string) error {
	command, err := b.lab.Command(ctx, onlyCenter, "sh", "-c", "cd "+center.StoragePool+" && "+line)
	if err != nil {
		return err
	}
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("run %s: %w: %s", line, err, out)
	}
	return nil
}

// create makes an object and waits until a field of its status has a value.
func (b bed) create(ctx context.Context, resource schema.GroupVersionResource, manifest, field string, value any) error {
	api, object := b.api.Resource(resource).Namespace(metav1.NamespaceDefault), &unstructured.Unstructured{}
	if err := yaml.Unmarshal([]byte(manifest), &object.Object); err != nil {
		return err
	}
	object, err := api.Create(ctx, object, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	return wait.PollUntilContextTimeout(ctx, 10*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		now, err := api.Get(ctx, object.GetName(), metav1.GetOptions{})
		if err != nil {
			return false, err
		}
		found, _, err := unstructured.NestedFieldNoCopy(now.Object, "status", field)
		return found == value, err
	})
}
