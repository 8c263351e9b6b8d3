package everystep

import (
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// served are the kinds of every API, by group and version. Those with a star are outside of namespaces.
var served = map[string]string{
	"v1":                   "*Namespace *Node *PersistentVolume ConfigMap Event LimitRange PersistentVolumeClaim Pod ResourceQuota Secret Service ServiceAccount",
	"apps/v1":              "DaemonSet Deployment ReplicaSet StatefulSet",
	"batch/v1":             "CronJob Job",
	"keda.sh/v1alpha1":     "ScaledJob ScaledObject",
	"networking.k8s.io/v1": "*IngressClass Ingress NetworkPolicy",
	"node.k8s.io/v1":       "*RuntimeClass",
	"scheduling.k8s.io/v1": "*PriorityClass",
	"storage.k8s.io/v1":    "*CSIDriver *StorageClass *VolumeAttachment",
	"tripod.dev/v1alpha1":  "*Cluster Application BackupPolicy Dataset Placement",
	"velero.io/v1":         "Backup BackupRepository BackupStorageLocation DownloadRequest PodVolumeBackup PodVolumeRestore Restore",
	"velero.io/v2alpha1":   "DataDownload DataUpload",

	"admissionregistration.k8s.io/v1":           "*ValidatingAdmissionPolicy *ValidatingAdmissionPolicyBinding",
	"csiaddons.openshift.io/v1alpha1":           "*NetworkFence",
	"rbac.authorization.k8s.io/v1":              "*ClusterRole *ClusterRoleBinding RoleBinding",
	"replication.storage.openshift.io/v1alpha1": "*VolumeReplicationClass VolumeReplication",
	"snapshot.storage.k8s.io/v1":                "*VolumeSnapshotClass VolumeSnapshot",
}

var (
	// kinds are by resource.
	kinds    = map[string]schema.GroupVersionKind{}
	mapper   = meta.NewDefaultRESTMapper(nil)
	hubKinds = runtime.NewScheme()
)

func init() {
	check(scheme.AddToScheme(hubKinds))
	check(v1alpha1.AddToScheme(hubKinds))
	for version, names := range served {
		for name := range strings.FieldsSeq(names) {
			scope := meta.RESTScopeNamespace
			if strings.HasPrefix(name, "*") {
				scope = meta.RESTScopeRoot
			}
			kind := schema.FromAPIVersionAndKind(version, strings.TrimPrefix(name, "*"))
			resource, _ := meta.UnsafeGuessKindToResource(kind)
			kinds[resource.Resource] = kind
			mapper.Add(kind, scope)
		}
	}
}

// Hub is the process's client of an API that stands for the hub's.
func (process *Process) Hub(a *API) client.Client {
	c, err := client.New(process.Config(a), client.Options{Scheme: hubKinds, Mapper: mapper})
	check(err)
	return c
}

// Feed lists and watches one of Tripod's kinds. No fault strikes it: a hub member feeds itself from its own memory.
func (a *API) Feed(example client.Object) (cache.ListerWatcher, error) {
	kind, err := apiutil.GVKForObject(example, hubKinds)
	if err != nil {
		return nil, err
	}
	resource, _ := meta.UnsafeGuessKindToResource(kind)
	c, err := rest.RESTClientFor(&rest.Config{Host: "http://" + a.Name, APIPath: "/apis", QPS: -1,
		Transport:     a.Config().Transport,
		ContentConfig: rest.ContentConfig{GroupVersion: &v1alpha1.GroupVersion, NegotiatedSerializer: hubCodecs.WithoutConversion()}})
	return cache.NewListWatchFromClient(c, resource.Resource, "", fields.Everything()), err
}

var hubCodecs = serializer.NewCodecFactory(hubKinds)

func marshal(value any) []byte {
	text, err := json.Marshal(value)
	check(err)
	return text
}

// unmarshal takes JSON, and the protobuf in which typed clients send Kubernetes' own kinds.
func unmarshal(text []byte, into any) error {
	if strings.HasPrefix(string(text), "k8s\x00") {
		typed, _, err := scheme.Codecs.UniversalDeserializer().Decode(text, nil, nil)
		if err != nil {
			return err
		}
		text = marshal(typed)
	}
	return json.Unmarshal(text, into)
}
