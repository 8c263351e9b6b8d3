package analysis

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/test/freeport"
)

func startPrometheus(t *testing.T) int32 {
	if testing.Short() {
		t.Skip("starts Prometheus")
	}
	ports, err := freeport.Find(1)
	if err != nil {
		t.Fatal(err)
	}
	address := freeport.Address(ports[0])
	server := exec.CommandContext(t.Context(), "../../../../bin/prometheus", "--config.file="+os.DevNull, "--log.level=error",
		"--storage.tsdb.path="+t.TempDir(), "--web.listen-address="+address)
	server.Stderr = t.Output()
	if err := server.Start(); err != nil {
		t.Fatalf("cannot start Prometheus, which `make prometheus` fetches: %v", err)
	}
	t.Cleanup(func() { server.Wait() })
	if err := wait.PollUntilContextTimeout(t.Context(), 20*time.Millisecond, 30*time.Second, true, func(context.Context) (bool, error) {
		answer, err := http.Head("http://" + address + "/-/ready")
		return err == nil && answer.StatusCode == http.StatusOK, nil
	}); err != nil {
		t.Fatalf("Prometheus is not ready: %v", err)
	}
	return int32(ports[0])
}

// byPod is a query that matches $(pods) against constant series, so that the test need not wait for a scrape.
func byPod(updated, stable string) string {
	series := func(value, label, name string) string {
		return fmt.Sprintf(`label_replace(vector(%s), %q, %q, "", "")`, value, label, name)
	}
	return fmt.Sprintf(`label_replace(%s or %s or %s, "match", "$(namespace)/$(cluster)", "pod", "$(pods)") and on(match) %s`,
		series(updated, "pod", "web.new"), series("99", "pod", "web-new"), series(stable, "pod", "web-old"), series("1", "match", "pay/north"))
}

func TestPrometheusCheck(t *testing.T) {
	service := func(namespace, allowed string, selector map[string]string) *corev1.Service {
		return &corev1.Service{Spec: corev1.ServiceSpec{Selector: selector},
			ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "prometheus", Annotations: map[string]string{v1alpha1.AnnotationQueryNamespaces: allowed}}}
	}
	selector := map[string]string{"app": "prometheus"}
	port, c := startPrometheus(t), newCluster(t, service("pay", "", selector), service("shared", "shop, pay", selector),
		service("public", "*", selector), service("private", "payroll", selector), service("external", "*", nil))
	type limits = v1alpha1.CheckLimits
	lost := releaseorder.Pods{Cluster: "south", Selectors: stablePods.Selectors}
	for name, test := range map[string]struct {
		query, namespace string
		limits           limits
		stable           releaseorder.Pods
		want             string
	}{
		"limits are inclusive":           {query: byPod("0.07", "0.06"), limits: limits{Min: "0.07", Max: "0.07", MaxAboveStable: "0.01"}, stable: stablePods, want: "Passed: 0.07"},
		"worse than stable":              {query: byPod("0.08", "0.06"), limits: limits{MaxAboveStable: "0.01"}, stable: stablePods, want: "Failed: stable pods' value 0.06"},
		"a ratio of zeros":               {query: byPod("0", "0"), limits: limits{MaxRatioToStable: "1.2"}, stable: stablePods, want: "Passed"},
		"a ratio to zero":                {query: byPod("1", "0"), limits: limits{MaxRatioToStable: "1.2"}, stable: stablePods, want: "Failed: 1.2 times"},
		"no stable pods remain":          {query: byPod("1", "0"), limits: limits{MaxAboveStable: "0"}, want: "Passed"},
		"the stable value is infinite":   {query: byPod("1", "Inf"), limits: limits{MaxAboveStable: "0"}, stable: stablePods, want: "NoData: no comparison"},
		"the stable cluster is lost":     {query: "1", limits: limits{MaxAboveStable: "0"}, stable: lost, want: "NoData: stable pods cannot be measured"},
		"a maximum needs no stable pods": {query: "1/0", limits: limits{Max: "1", MaxAboveStable: "0"}, stable: lost, want: "Failed: above the maximum"},
		"below the minimum":              {query: "1+1", limits: limits{Min: "3"}, want: "Failed: 2 is below"},
		"an empty result":                {query: "absent_metric", want: "NoData: empty result"},
		"NaN":                            {query: "0/0", want: "NoData: NaN"},
		"several series":                 {query: byPod("1", "1") + " or vector(1)", want: "NoData: 2 series"},
		"a range":                        {query: "vector(1)[1m:1s]", want: "NoData: neither a scalar"},
		"a long syntax error":            {query: strings.Repeat("x", 600) + "()", want: "NoData: rejected the query"},
		"a listed namespace":             {query: "1", namespace: "shared", want: "Passed"},
		"all namespaces":                 {query: "1", namespace: "public", want: "Passed"},
		"another team's server":          {query: "1", namespace: "private", want: "NoData: does not allow queries"},
		"no selector":                    {query: "1", namespace: "external", want: "NoData: has no selector"},
	} {
		t.Run(name, func(t *testing.T) {
			check := v1alpha1.ReleaseCheck{Limits: &test.limits,
				Prometheus: &v1alpha1.PrometheusCheck{Service: "prometheus", Namespace: test.namespace, Port: port, Query: test.query}}
			expect(t, c.Measure(t.Context(), task, check, updatedPods, test.stable), test.want)
			expect(t, c.Measure(t.Context(), task, check, releaseorder.Pods{Cluster: "north", Selectors: []string{""}}, test.stable), "NoData")
		})
	}
}

func TestAPartialResponseHasNoValue(t *testing.T) {
	if value, err := onlyNumber(&model.Scalar{}, []string{"remote_read: timeout"}); err == nil {
		t.Errorf("the value is %v", value)
	}
}
