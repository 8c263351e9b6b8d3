package analysis

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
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
	answer, err := t.get(ctx, fmt.Sprintf("/api/v1/namespaces/%s/services/%s:%d/proxy/api/v1/query?query=%s",
		namespace, check.Service, check.Port, url.QueryEscape(query)))
	if message := answer.apiError(); message != "" {
		err = errors.New(message)
	}
	if err != nil {
		return sample{}, t.cannot(fmt.Sprintf("reach the Prometheus Service %s/%s", namespace, check.Service), err)
	}
	value, err := parseQueryResponse(answer)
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

// parseQueryResponse returns the only number in a response. Its errors continue a sentence whose subject is Prometheus.
func parseQueryResponse(r response) (float64, error) {
	var body struct {
		Status, ErrorType, Error string
		Warnings                 []string
		Data                     struct {
			ResultType string
			Result     json.RawMessage
		}
	}
	switch err := json.Unmarshal(r.body, &body); {
	case len(r.body) == maxResponseBytes:
		return 0, errors.New("returned more than 1 MiB. Aggregate the query to one number, for example with sum()")
	case err == nil && body.Status == "error" && body.ErrorType != "":
		return 0, fmt.Errorf("rejected the query with the error %q", body.Error)
	case err != nil || r.code != http.StatusOK || body.Status != "success":
		return 0, fmt.Errorf("returned HTTP status %d without a query result. Check the Service and its port", r.code)
	}
	for _, warning := range body.Warnings {
		if !strings.HasPrefix(warning, "PromQL ") { // Other warnings report a storage that did not answer.
			return 0, fmt.Errorf("may have used incomplete data, because it returned the warning %q", warning)
		}
	}
	return parseQueryResult(body.Data.ResultType, body.Data.Result)
}

func parseQueryResult(resultType string, result json.RawMessage) (float64, error) {
	var point [2]any // A timestamp, and the value as a string.
	var vector []struct{ Value [2]any }
	switch {
	case resultType == "scalar" && json.Unmarshal(result, &point) == nil:
	case resultType != "vector" || json.Unmarshal(result, &vector) != nil:
		return 0, errors.New("returned neither a scalar nor an instant vector. Change the query so that it returns one number")
	case len(vector) == 0:
		return 0, errors.New("returned an empty result. Check the query, and that Prometheus scrapes the pods. " +
			"If it finds them through the DNS name of a Service, that Service needs the annotation " + v1alpha1.AnnotationSkipDrain + "=true")
	case len(vector) > 1:
		return 0, fmt.Errorf("returned %d series. Aggregate the query to one number, for example with sum()", len(vector))
	default:
		point = vector[0].Value
	}
	text, _ := point[1].(string)
	value, err := strconv.ParseFloat(text, 64)
	if err != nil || math.IsNaN(value) {
		return 0, errors.New("returned a value that is not a number (NaN). A ratio has this result if the pods receive no requests")
	}
	return value, nil
}
