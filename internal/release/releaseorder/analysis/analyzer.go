// Package analysis runs the checks and migrations of ReleaseOrders in member clusters.
//
// Inside the package, an error always means missing data. Only a measured value or a Job's result can pass or fail.
package analysis

import (
	"context"
	"errors"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/clusterjob"
	"tripod.dev/tripod/internal/release/releaseorder"
)

const maxMessageBytes = 512

// Analyzer implements releaseorder.Analyzer. All fields are required.
type Analyzer struct {
	// Hub reads the hub's namespaces.
	Hub client.Reader
	// RESTConfig returns a new configuration for a cluster's API server, with the permissions of its agent.
	RESTConfig func(cluster string) *rest.Config
	SealKey    clusterjob.SealKey
}

var _ releaseorder.Analyzer = Analyzer{}

// Measure implements releaseorder.Analyzer.
func (a Analyzer) Measure(ctx context.Context, task releaseorder.Task, check v1alpha1.ReleaseCheck, updated, stable releaseorder.Pods) v1alpha1.Measurement {
	if check.Job != nil {
		return finish(a.runCheckJob(ctx, task, check, updated, stable))
	}
	return finish(a.compare(ctx, task, check, updated, stable))
}

// Migrate implements releaseorder.Analyzer.
func (a Analyzer) Migrate(ctx context.Context, task releaseorder.Task, migration v1alpha1.ReleaseMigration) v1alpha1.Measurement {
	return finish(a.runMigration(ctx, task, migration))
}

// finish turns an error into NoData, and sets the time.
func finish(m v1alpha1.Measurement, err error) v1alpha1.Measurement {
	if err != nil {
		m.Result, m.Message = v1alpha1.MeasurementNoData, err.Error()
	}
	if len(m.Message) > maxMessageBytes {
		m.Message = m.Message[:maxMessageBytes-len("...")] + "..."
	}
	m.Message, m.At = strings.ToValidUTF8(m.Message, ""), metav1.NowMicro()
	return m
}

// sample is a measured value.
type sample struct {
	value float64
	// detail is empty, or a sentence that explains the value.
	detail string
}

// sample measures pods. An HTTP check asks the pods in others if the measured ones do not respond.
func (a Analyzer) sample(ctx context.Context, task releaseorder.Task, check v1alpha1.ReleaseCheck, pods, others releaseorder.Pods) (sample, error) {
	t, err := a.connect(ctx, task, pods.Cluster)
	switch {
	case err != nil:
		return sample{}, err
	case check.Prometheus != nil:
		return queryPrometheus(ctx, t, check.Prometheus, pods.Selectors)
	case check.HTTP != nil:
		p := prober{target: t, check: check.HTTP, hadData: task.HadData}
		if others.Cluster == pods.Cluster {
			p.stable = others.Selectors
		}
		return p.probePods(ctx, pods.Selectors)
	}
	return sample{}, errors.New("this hub member does not support the type of the check. Upgrade the hub")
}
