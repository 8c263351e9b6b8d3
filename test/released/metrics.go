package released

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// metricPrefix begins the names that are Tripod's; others are their libraries'.
const metricPrefix = "tripod_"

// described is how a descriptor of the client library writes itself.
var described = regexp.MustCompile(`^Desc\{fqName: "([^"]*)", .*, variableLabels: \{([^}]*)\}\}$`)

// Metrics are those that the collectors may ever show, with their type and labels;
// nothing needs to have been counted.
func Metrics(collectors ...prometheus.Collector) (Surface, error) {
	s := Surface{}
	for _, collector := range collectors {
		for _, d := range descriptors(collector) {
			parts := described.FindStringSubmatch(d.String())
			if parts == nil {
				return nil, fmt.Errorf("a metric describes itself as %s", d)
			}
			if !strings.HasPrefix(parts[1], metricPrefix) {
				continue
			}
			kind, err := metricType(collector, d)
			if err != nil {
				return nil, err
			}
			facts := Facts{"type": kind}
			if parts[2] != "" {
				facts.set("labels", strings.Split(parts[2], ","))
			}
			s[parts[1]] = facts
		}
	}
	return s, nil
}

func descriptors(collector prometheus.Collector) []*prometheus.Desc {
	all := make(chan *prometheus.Desc)
	go func() {
		defer close(all)
		collector.Describe(all)
	}()
	var list []*prometheus.Desc
	for d := range all {
		list = append(list, d)
	}
	return list
}

// metricType is that of the collector, or of what it shows under the descriptor.
func metricType(collector prometheus.Collector, d *prometheus.Desc) (string, error) {
	switch collector.(type) {
	case *prometheus.CounterVec:
		return "counter", nil
	case *prometheus.GaugeVec, interface{ OnlyGauges() }:
		return "gauge", nil
	case *prometheus.HistogramVec:
		return "histogram", nil
	case *prometheus.SummaryVec:
		return "summary", nil
	}
	shown := make(chan prometheus.Metric)
	go func() {
		defer close(shown)
		collector.Collect(shown)
	}()
	var kind string
	var failed error
	for metric := range shown {
		if metric.Desc() != d {
			continue
		}
		var written dto.Metric
		failed = metric.Write(&written)
		kind = typeOfMetric(&written)
	}
	if kind == "" {
		return "", fmt.Errorf("%s shows nothing from which its type could be read: %w", d, failed)
	}
	return kind, nil
}

func typeOfMetric(m *dto.Metric) string {
	switch {
	case m.GetCounter() != nil:
		return "counter"
	case m.GetGauge() != nil:
		return "gauge"
	case m.GetHistogram() != nil:
		return "histogram"
	case m.GetSummary() != nil:
		return "summary"
	default:
		return ""
	}
}
