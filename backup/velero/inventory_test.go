package velero

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

type replicationAPI struct{}

func (replicationAPI) ServerPreferredNamespacedResources() ([]*metav1.APIResourceList, error) {
	verbs := []string{"list", "create", "get", "delete"}
	return []*metav1.APIResourceList{{GroupVersion: "replication.storage.openshift.io/v1alpha1",
		APIResources: []metav1.APIResource{{Name: "volumereplications", Verbs: verbs}, {Name: "volumegroupreplications", Verbs: verbs}}}}, nil
}

func TestATargetIsCheckedForEverythingThatARestoreDoesNotCreate(t *testing.T) {
	const excluded = "metadata: {labels: {velero.io/exclude-from-backup: 'true'}}"
	source, target := newFixture(t), newFixture(t)
	source.cluster.discovery = replicationAPI{}
	for _, path := range []string{"priorityclasses/high", "runtimeclasses/kata", "ingressclasses/nginx", "clusterroles/reader", "files/secrets/own",
		"files/volumereplications/data"} {
		source.Put(path, "")
	}
	source.boundClaim("data", "zonal")
	source.Put("files/secrets/shared", excluded)
	source.Put("files/persistentvolumeclaims/cache", excluded)
	source.Put("files/persistentvolumeclaims/monthly", "spec: {storageClassName: nfs}")
	source.Put("files/serviceaccounts/default", "imagePullSecrets: [{name: shared}, {name: own}, {name: dangling}]")
	source.Put("files/cronjobs/report", "spec: {jobTemplate: {spec: {template: {spec: {priorityClassName: high, runtimeClassName: kata, %s}}}}}", volumesOf("cache"))
	source.Put("files/ingresses/web", "spec: {ingressClassName: nginx}")
	source.Put("clusterrolebindings/app", "roleRef: {name: reader}, subjects: [{kind: ServiceAccount, namespace: files}]")
	source.Put("files/services/allocated", "spec: {ports: [{nodePort: 30001}]}")
	source.Put("files/services/applied", `metadata: {annotations: {kubectl.kubernetes.io/last-applied-configuration: '{"spec":{"ports":[{"nodePort":30002}]}}'}},
		spec: {ports: [{nodePort: 30002}]}`)
	source.Put("files/services/managed", `metadata: {managedFields: [{fieldsV1: {"f:spec": {"f:ports": {'k:{"port":80,"protocol":"TCP"}': {"f:nodePort": {}}}}}}]},
		spec: {ports: [{port: 80, protocol: TCP, nodePort: 30003}]}`)
	dependencies := source.backUp("data").Dependencies

	for _, path := range []string{"storageclasses/zonal", "storageclasses/nfs", "adp/daemonsets/node-agent"} {
		target.Delete(path)
	}
	target.Put("other/services/web", "spec: {ports: [{nodePort: 30001}, {nodePort: 30002}, {nodePort: 30003}]}")
	var names []string
	for _, d := range dependencies {
		names = append(names, string(d.Kind)+" "+d.Name)
	}
	if diff := cmp.Diff([]string{"APIResource volumereplications.v1alpha1.replication.storage.openshift.io", "ClusterRole reader", "ClusterRoleBinding reader",
		"DataStorageClass zonal", "IngressClass nginx", "NodeAgent node-agent", "NodePort 30002", "NodePort 30003", "PersistentVolumeClaim cache",
		"PriorityClass high", "RuntimeClass kata", "Secret shared", "StorageClass nfs", "Admission "}, names); diff != "" {
		t.Fatal(diff)
	}
	if problems, err := source.cluster.Problems(t.Context(), "files", dependencies); err != nil || strings.Join(problems, "") != "" {
		t.Errorf("the source cluster has the problems %q, %v", problems, err)
	}
	dependencies = dependencies[:len(dependencies)-1] // admission has its own test
	dependencies[0].Name = "widgets.v1.example.test"  // every in-memory cluster serves the same resources
	if problems, err := target.cluster.Problems(t.Context(), "files", dependencies); err != nil || slices.Contains(problems, "") {
		t.Errorf("an empty target has only the problems %q, %v", problems, err)
	}
}

func TestAPendingClaimIsSkippedByAVolumePolicy(t *testing.T) {
	f := newFixture(t)
	f.Put("files/persistentvolumeclaims/monthly", "status: {phase: Pending}")
	f.backUp()
	f.contains("adp/configmaps/"+f.Get("adp/backups/nightly").Text("spec.resourcePolicy.name"), "data.rules",
		`[{"action":{"type":"skip"},"conditions":{"pvcPhase":["Pending","Lost"]}}`, `{"type":"snapshot"},"conditions":{"storageClass":["zonal"]}`)
}

func TestABackupReportsUnhookedVolumesAndTheAgeOfItsRepository(t *testing.T) {
	f := newFixture(t)
	f.policy.Spec.Hooks = []v1alpha1.BackupHook{{Name: "pause", Pods: map[string]string{"app": "uploads"}}}
	for _, name := range []string{"uploads", "index"} {
		f.boundClaim(name, "zonal")
		f.Put("files/pods/"+name, "metadata: {labels: {app: %s}}, spec: {%s}", name, volumesOf(name))
	}
	f.Put("adp/backuprepositories/files", "metadata: {labels: {velero.io/volume-namespace: files, velero.io/storage-location: far}}, spec: {repositoryType: kopia}")
	if contents := f.backUp("uploads", "index"); !strings.Contains(contents.HookWarning, "(index)") || contents.RepositoryCreatedAt == nil {
		t.Errorf("the backup reports %+v", contents)
	}
}

func TestAVolumePolicyOverridesAPodsRequestForAFileBackupOfAClaim(t *testing.T) {
	for _, tc := range []struct {
		volumes, phase string
		needsPolicy    bool
	}{{"cache,data", "Running", true}, {"data", "Succeeded", true}, {"cache", "Running", false}} {
		f := newFixture(t)
		f.boundClaim("data", "zonal")
		f.Put("files/pods/app", "metadata: {annotations: {backup.velero.io/backup-volumes: %q}}, spec: {%s}, status: {phase: %s}",
			tc.volumes, volumesOf("data"), tc.phase)
		f.backUp("data")
		if policy := f.Get("adp/backups/nightly").Text("spec.resourcePolicy"); (policy != "") != tc.needsPolicy {
			t.Errorf("for %+v, the backup has the policy %q", tc, policy)
		}
	}
}
