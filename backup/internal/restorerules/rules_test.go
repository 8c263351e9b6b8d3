package restorerules

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	jsonpatch "github.com/evanphx/json-patch/v5"
	corev1 "k8s.io/api/core/v1"
	psa "k8s.io/pod-security-admission/api"
	"k8s.io/pod-security-admission/policy"
	"sigs.k8s.io/yaml"
)

// apply evaluates rules with the patch library that Velero uses. Like Velero, it continues after a rule that fails.
func apply[T any](t *testing.T, rules []Rule, resource, name, object string) (result T) {
	t.Helper()
	patch := func(document []byte, operations []operation) ([]byte, error) {
		var steps []string
		for _, o := range operations {
			steps = append(steps, fmt.Sprintf(`{"op":%q,"from":%q,"path":%q,"value":%s}`, cmp.Or(o.Operation, "test"), o.From, o.Path, cmp.Or(o.Value, `""`)))
		}
		decoded, err := jsonpatch.DecodePatch([]byte("[" + strings.Join(steps, ",") + "]"))
		if err != nil {
			t.Fatal(err)
		}
		return decoded.Apply(document)
	}
	original, _ := yaml.YAMLToJSON([]byte(object))
	current := original
	for _, rule := range rules {
		when := rule.Conditions
		if _, err := patch(original, when.Matches); err != nil || when.GroupResource != resource && when.GroupResource != "**" || when.LabelSelector != nil ||
			!regexp.MustCompile(when.ResourceNameRegex).MatchString(name) {
			continue
		}
		next, err := patch(current, rule.Patches)
		for _, merge := range rule.MergePatches {
			next, err = jsonpatch.MergePatch(current, []byte(merge.PatchData))
		}
		if err == nil {
			current = next
		}
	}
	if err := json.Unmarshal(current, &result); err != nil {
		t.Fatal(err)
	}
	return result
}

const privilegedPod = `
metadata: {labels: {app: db, pod-template-hash: abc}, annotations: {post.hook.restore.velero.io/command: migrate}}
spec:
  hostNetwork: true
  serviceAccountName: db
  nodeSelector: {disk: ssd}
  volumes: [{name: host, hostPath: {path: /}}, {name: data, persistentVolumeClaim: {claimName: data}}]
  initContainers: [{name: restore-wait, image: velero, securityContext: {privileged: true, capabilities: {add: [SYS_ADMIN]}}}, {name: migrate, image: app}]
  containers: [{name: db, image: app}]
  ephemeralContainers: [{name: debugger, image: app}]`

func TestALoaderRunsNothingOfTheApplication(t *testing.T) {
	volumes := map[string][]corev1.Volume{"db": {{Name: "data"}}}
	evaluator, err := policy.NewEvaluator(policy.DefaultChecks(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, isolation := range []psa.Level{"", psa.LevelBaseline} {
		pod := apply[corev1.Pod](t, Loaders(volumes, isolation), "pods", "db", privilegedPod)
		text, _ := yaml.Marshal(pod)
		if regexp.MustCompile(`image: app|migrate|serviceAccountName|template-hash|hostPath`).Match(text) || len(pod.Spec.Containers) != 1 ||
			pod.Spec.InitContainers[0].Name != "restore-wait" || pod.Spec.Containers[0].Name != "idle" || (pod.Spec.NodeSelector != nil) != (isolation == "") {
			t.Errorf("with isolation %q the loader is\n%s", isolation, text)
		}
		level := psa.LevelVersion{Level: cmp.Or(isolation, psa.LevelPrivileged), Version: psa.LatestVersion()}
		if result := policy.AggregateCheckResults(evaluator.EvaluatePod(level, &pod.ObjectMeta, &pod.Spec)); !result.Allowed {
			t.Errorf("the loader violates %s: %s", isolation, result.ForbiddenDetail())
		}
	}
	if pod := apply[corev1.Pod](t, Loaders(volumes, ""), "pods", "db", strings.Replace(privilegedPod, "restore-wait", "own", 1)); len(pod.Spec.Containers) > 0 {
		t.Errorf("a pod without Velero's init container would run %+v", pod.Spec.Containers)
	}
}

func TestARestoredClaimCannotBindItsOriginalVolume(t *testing.T) {
	rules := Claims(map[string]string{"nfs": "cephfs"}, []string{"files"})
	for class, want := range map[string]string{"nfs": `{"storageClassName":"cephfs"}`, "": `{}`} {
		claim := apply[struct{ Spec json.RawMessage }](t, rules, claims, "files", fmt.Sprintf("spec: {storageClassName: %q, volumeName: share}", class))
		if string(claim.Spec) != want {
			t.Errorf("a claim of class %q becomes %s, want %s", class, claim.Spec, want)
		}
	}
}

func TestARestoredPodHasNoDebugContainers(t *testing.T) {
	if pod := apply[corev1.Pod](t, Objects(nil), "pods", "db", privilegedPod); len(pod.Spec.EphemeralContainers) > 0 || len(pod.Spec.Containers) != 1 {
		t.Errorf("the pod becomes %+v", pod.Spec)
	}
}

func TestARestoredClaimHasNoFinalizers(t *testing.T) {
	const object = "metadata: {finalizers: [replication.storage.openshift.io/pvc-protection]}"
	for resource, rules := range map[string][]Rule{claims: Claims(nil, nil), "secrets": Isolated(nil)} {
		if got := apply[corev1.Secret](t, rules, resource, "data", object); len(got.Finalizers) > 0 {
			t.Errorf("restored %s keep %v", resource, got.Finalizers)
		}
	}
}

func TestAClaimInASeparateNamespaceGetsOnlyAListedClass(t *testing.T) {
	rules := append(Claims(map[string]string{"nfs": "local-nfs"}, []string{"files"}), OnlyClasses(map[string]string{"nfs": "scratch"}, []string{"files"})...)
	for object, want := range map[string]string{
		"spec: {storageClassName: nfs, selector: {matchLabels: {share: production}}}": "scratch",
		"spec: {storageClassName: unlisted}":                                          noData,
		"metadata: {annotations: {volume.beta.kubernetes.io/storage-class: nfs}}":     noData,
	} {
		claim := apply[corev1.PersistentVolumeClaim](t, rules, claims, "files", object)
		if *claim.Spec.StorageClassName != want || claim.Spec.Selector != nil || len(claim.Annotations) > 0 {
			t.Errorf("the claim {%s} becomes %+v", object, claim)
		}
	}
}
