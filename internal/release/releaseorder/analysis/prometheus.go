package analysis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/prometheus/common/model"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/promquery"
)

// queryPrometheus evaluates an instant query for the selected pods.
func queryPrometheus(ctx context.Context, t *target, check *v1alpha1.PrometheusCheck, selectors []string) (sample, error) {
	namespace := cmp.Or(check.Namespace, t.namespace.Name)
	if err := authorizeQuery(ctx, t, namespace, check.Service); err != nil {
		return sample{}, err
	}
	pods, err := t.pods(ctx, selectors...)
	if err != nil {
		return sample{}, err
	}
	if len(pods) == 0 {
		return sample{}, fmt.Errorf("cluster %s has no pods to measure", t.cluster)
	}
	names := make([]string, len(pods))
	for i := range pods {
		names[i] = strings.ReplaceAll(pods[i].Name, ".", "[.]") // A backslash would depend on the query's kind of quotes.
	}
	query := strings.NewReplacer("$(namespace)", t.namespace.Name, "$(cluster)", t.cluster, "$(pods)", strings.Join(names, "|")).Replace(check.Query)

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	server := promquery.Server{APIServer: t.host, Transport: t.transport, Namespace: namespace, Service: check.Service, Port: check.Port,
		MaxBytes: maxResponseBytes}
	result, warnings, err := server.Query(ctx, query)
	var value float64
	switch {
	case err == nil:
		value, err = onlyNumber(result, warnings)
	case errors.Is(err, promquery.ErrTooLarge):
		err = errors.New("returned more than 1 MiB. Aggregate the query to one number, for example with sum()")
	case !errors.As(err, new(promquery.ResponseError)):
		return sample{}, t.cannot(fmt.Sprintf("reach the Prometheus Service %s/%s", namespace, check.Service), err)
	}
	if err != nil {
		return sample{}, fmt.Errorf("Prometheus in cluster %s %w", t.cluster, err)
	}
	return sample{value: value}, nil
}

// authorizeQuery keeps an order from reading another team's metrics, and from reaching anything except pods.
func authorizeQuery(ctx context.Context, t *target, namespace, name string) error {
	service, err := t.api.CoreV1().Services(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return t.cannot(fmt.Sprintf("read the Prometheus Service %s/%s", namespace, name), err)
	}
	allowed := namespace == t.namespace.Name
	for entry := range strings.SplitSeq(service.Annotations[v1alpha1.AnnotationQueryNamespaces], ",") {
		entry = strings.TrimSpace(entry)
		allowed = allowed || entry == "*" || entry == t.namespace.Name
	}
	switch {
	case !allowed:
		return fmt.Errorf("Service %s/%s in cluster %s does not allow queries from namespace %s. Its owner can add that namespace to its annotation %s",
			namespace, name, t.cluster, t.namespace.Name, v1alpha1.AnnotationQueryNamespaces)
	case len(service.Spec.Selector) == 0:
		return fmt.Errorf("Service %s/%s in cluster %s has no selector. Use a Service that selects the Prometheus pods", namespace, name, t.cluster)
	}
	return nil
}

// onlyNumber returns the only number in a result. Its errors continue a sentence whose subject is Prometheus.
func onlyNumber(result model.Value, warnings []string) (float64, error) {
	for _, warning := range warnings {
		if !strings.HasPrefix(warning, "PromQL ") { // Other warnings report a storage that did not answer.
			return 0, fmt.Errorf("may have used incomplete data, because it returned the warning %q", warning)
		}
	}
	vector, isVector := result.(model.Vector)
	if scalar, isScalar := result.(*model.Scalar); isScalar {
		vector, isVector = model.Vector{{Value: scalar.Value}}, true
	}
	switch {
	case !isVector:
		return 0, errors.New("returned neither a scalar nor an instant vector. Change the query so that it returns one number")
	case len(vector) == 0:
		return 0, errors.New("returned an empty result. Check the query, and that Prometheus scrapes the pods. " +
			"If it finds them through the DNS name of a Service, that Service needs the annotation " + v1alpha1.AnnotationSkipDrain + "=true")
	case len(vector) > 1:
		return 0, fmt.Errorf("returned %d series. Aggregate the query to one number, for example with sum()", len(vector))
	case vector[0].Histogram != nil || math.IsNaN(float64(vector[0].Value)):
		return 0, errors.New("returned a value that is not a number (NaN). A ratio has this result if the pods receive no requests")
	}
	return float64(vector[0].Value), nil
}
