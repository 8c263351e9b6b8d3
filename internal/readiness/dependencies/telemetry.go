package dependencies

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/promquery"
)

const maxResponseBytes = 16 << 20

// format says where a program's metrics have the two ends of a call.
type format struct {
	// calls select counters of outgoing calls. Any of them, and any counter of served, shows that a workload is observed.
	calls  []string
	caller workloadLabels
	// host is the label with the called name. callee is empty if the metrics do not name the called workload.
	host   string
	callee workloadLabels
	served string
	server workloadLabels
}

// workloadLabels lists the label of a workload's namespace, and then those of which one has its name.
type workloadLabels []string

func (l workloadLabels) of(series model.Metric) (key name) {
	for i, label := range l {
		if i == 0 {
			key.Namespace = string(series[model.LabelName(label)])
		} else {
			key.Name = cmp.Or(key.Name, string(series[model.LabelName(label)]))
		}
	}
	return key
}

var (
	resourceLabels = workloadLabels{"k8s_namespace_name", "k8s_deployment_name", "k8s_statefulset_name", "k8s_daemonset_name",
		"k8s_cronjob_name", "k8s_job_name"}
	hubbleDestination = workloadLabels{"destination_namespace", "destination_workload"}

	formats = map[v1alpha1.DependencyFormat]format{
		v1alpha1.FormatOpenTelemetry: {
			calls: []string{`traces_span_metrics_calls_total{span_kind=~"SPAN_KIND_(CLIENT|PRODUCER)"}`}, caller: resourceLabels, host: "server_address",
			served: "traces_span_metrics_calls_total", server: resourceLabels,
		},
		v1alpha1.FormatIstio: {
			calls:  []string{`istio_requests_total{reporter="source"}`, `istio_tcp_connections_opened_total{reporter="source"}`},
			caller: workloadLabels{"source_workload_namespace", "source_workload"}, host: "destination_service",
			served: `istio_requests_total{reporter="destination"}`, server: workloadLabels{"destination_workload_namespace", "destination_workload"},
		},
		// Hubble's other metrics also count replies, which would reverse each dependency.
		v1alpha1.FormatHubble: {
			calls: []string{"hubble_port_distribution_total"}, caller: workloadLabels{"source_namespace", "source_workload"},
			host: "destination", callee: hubbleDestination, served: "hubble_port_distribution_total", server: hubbleDestination,
		},
	}
)

// recent also selects a new series, whose first value has no increase. A pod may call a dependency only once.
func recent(counter string) string {
	return fmt.Sprintf("(increase(%s[%s]) > 0) or (%[1]s > 0 unless %[1]s offset %[2]s)", counter, model.Duration(window))
}

func countBy(labels []string, expression string) string {
	return fmt.Sprintf("count by (%s) (%s)", strings.Join(labels, ", "), expression)
}

func (o *observation) addTelemetry(ctx context.Context, cluster *rest.Config, source v1alpha1.DependencySource) error {
	f := formats[source.Format]
	for _, counter := range f.calls {
		calls, err := query(ctx, cluster, source, countBy(slices.Concat(f.caller, f.callee, []string{f.host}), recent(counter)))
		if err != nil {
			return err
		}
		for _, series := range calls {
			caller := f.caller.of(series)
			o.observed.Insert(caller)
			for host := range strings.SplitSeq(string(series[model.LabelName(f.host)]), ",") { // Hubble lists all names of an address.
				o.addCall(caller, cmp.Or(o.workload(f.callee.of(series)), o.resolve(caller.Namespace, host)))
			}
		}
	}
	servers, err := query(ctx, cluster, source, countBy(f.server, f.served))
	for _, series := range servers {
		o.observed.Insert(f.server.of(series))
	}
	return err
}

// query returns the labels of each series.
func query(ctx context.Context, cluster *rest.Config, source v1alpha1.DependencySource, promQL string) (all []model.Metric, _ error) {
	result, _, err := promquery.Server{APIServer: cluster.Host, Transport: cluster.Transport, Namespace: source.Namespace, Service: source.Service,
		Port: source.Port, MaxBytes: maxResponseBytes}.Query(ctx, promQL)
	vector, isVector := result.(model.Vector)
	if err != nil || !isVector {
		return nil, cmp.Or(err, errors.New("the result is not a vector"))
	}
	for _, series := range vector {
		all = append(all, series.Metric)
	}
	return all, nil
}
