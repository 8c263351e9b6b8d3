package install

import (
	"errors"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/deploy/agent"
)

const (
	joining       = "cluster: north-1\nhub: [192.0.2.1, 192.0.2.2]\n"
	templateAgent = `helm template tripod-agent "$SOURCE/deploy/agent/chart" `
	templateHub   = `helm template tripod-hub "$SOURCE/deploy/hub/chart" `
)

// objects reads a manifest, by KIND/NAME.
func objects(t *testing.T, manifest string) map[string]map[string]any {
	t.Helper()
	all := map[string]map[string]any{}
	for documents := utilyaml.NewYAMLToJSONDecoder(strings.NewReader(manifest)); ; {
		var o unstructured.Unstructured
		if err := documents.Decode(&o.Object); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		if o.Object != nil {
			all[o.GetKind()+"/"+o.GetName()] = o.Object
		}
	}
}

func podOf(t *testing.T, manifest, workload string) *corev1.Pod {
	t.Helper()
	template, found, _ := unstructured.NestedMap(objects(t, manifest)[workload], "spec", "template")
	var pod corev1.Pod
	if err := yaml.UnmarshalStrict(must(yaml.Marshal(template)), &pod); err != nil || !found {
		t.Fatalf("no pod in %s: %v", workload, err)
	}
	pod.Name = "probe"
	return &pod
}

func render(values string) string {
	return string(must(agent.RenderChart("dev", must(agent.ParseValues([]byte(values))))))
}

func TestHelmAndTripodctlMakeTheSameObjects(t *testing.T) {
	p := newPerson(t)
	for _, values := range []string{
		"",
		string(must(os.ReadFile("testdata/values.yaml"))),
		"peerPort: 30743\ndirect: true\nreplicas: 3\nlogLevel: debug\njoinToken: x\nhubAPI: ['a:1']\nimage: a/b:c\npodSecurityContext: {runAsUser: 1000680000}",
		"networkPolicy: {enabled: true}",
		"networkPolicy: {enabled: true, networks: [192.0.2.0/24, '2001:db8::/32']}",
		"peerPort: 443\nwithout: [roles]\npriorityClassName: ''\narchitectures: []\nresources: {limits: null}",
	} {
		p.write("values.yaml", joining+values)
		if diff := cmp.Diff(objects(t, p.run(templateAgent+"-f values.yaml")), objects(t, render(joining+values))); diff != "" {
			t.Errorf("with %s (-helm +tripodctl):\n%s", values, diff)
		}
	}
}

// uncommentOptions takes the path of a copy of the kustomize example.
const uncommentOptions = `sed -i -E 's/^( *)# /\1/' `

func TestTheKustomizeExampleSetsWhatValuesSet(t *testing.T) {
	p := newPerson(t)
	p.run(`cp -r "$SOURCE"/deploy/agent/kustomize/* .; echo x > example/token`)
	p.write("base/agent.yaml", render(""))
	summarize := func(manifest string) []any {
		all, pod := objects(t, manifest), podOf(t, manifest, "Deployment/tripod-agent").Spec
		names := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return strings.HasPrefix(name, "Secret/") })
		return []any{names, all["Namespace/tripod-system"], pod.ImagePullSecrets, pod.NodeSelector, pod.Tolerations,
			pod.Containers[0].Image, pod.Containers[0].Resources}
	}
	wantSameAs := func(values string) {
		t.Helper()
		if diff := cmp.Diff(summarize(p.run("kubectl kustomize example")), summarize(render(joining+values))); diff != "" {
			t.Errorf("(-kustomize +values):\n%s", diff)
		}
	}
	wantSameAs("registry: registry.example.test/tripod")
	p.run(uncommentOptions + "example/kustomization.yaml")
	wantSameAs(string(must(os.ReadFile("testdata/values.yaml"))))
}

func TestBothChartsAddLabelsAndAnnotationsToTheirPods(t *testing.T) {
	const marks = "podLabels: {sidecar.istio.io/inject: 'false'}\npodAnnotations: {note: 'a: {b}'}\n"
	p := newPerson(t)
	p.write("agent.yaml", joining+marks+"proxy: http://proxy.example.test:3128")
	p.write("hub.yaml", marks)
	for name, pod := range map[string]*corev1.Pod{
		"tripodctl":   podOf(t, render(joining+marks), "Deployment/tripod-agent"),
		"agent chart": podOf(t, p.run(templateAgent+"-f agent.yaml"), "Deployment/tripod-agent"),
		"hub chart":   podOf(t, p.run(templateHub+"-f hub.yaml"), "StatefulSet/tripod-hub"),
	} {
		if pod.Labels["sidecar.istio.io/inject"] != "false" || pod.Labels["app.kubernetes.io/name"] == "" || pod.Annotations["note"] != "a: {b}" {
			t.Errorf("%s: the pod has the labels %v and the annotations %v", name, pod.Labels, pod.Annotations)
		}
	}
	p.refused(templateHub+`--set 'podLabels.app\.kubernetes\.io/name=a'`, "app.kubernetes.io/name")
}

func TestTheChartsNameMistakes(t *testing.T) {
	p := newPerson(t)
	p.write("values.yaml", joining)
	p.refused(templateAgent, "cluster is empty")
	p.refused(templateAgent+"-f values.yaml --set nodeselector.a=b", "nodeselector")
	p.refused(templateAgent+"-f values.yaml --set 'without={gate}'", "gateway")
	p.refused(templateAgent+"-f values.yaml -n tripod-system --set podSecurity=restricted", "kubectl label")
	p.refused(templateHub+"--set 'config.members[0].name=hub-b'", "must list that member")
}

func TestTheStatedOldestKubernetesIsTheTestedOne(t *testing.T) {
	p := newPerson(t)
	oldest := strings.TrimSpace(p.run(`grep -oP 'k8s.io/kubernetes v\K1\.\d+' "$SOURCE/test/multikind/oldest/go.mod"`))
	p.run(`cat "$SOURCE/docs/install.md"`, "Kubernetes "+oldest+" to ")
	for _, chart := range []string{"agent", "hub"} {
		p.run(`cat "$SOURCE/deploy/`+chart+`/chart/Chart.yaml"`, ">="+oldest+".0-0")
	}
}
