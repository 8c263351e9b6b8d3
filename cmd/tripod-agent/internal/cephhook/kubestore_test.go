package cephhook

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

type volumeSpec = corev1.PersistentVolumeSpec

// bind creates a claim and a dynamically provisioned volume, and returns a Dataset for them.
func bind(t *testing.T, s KubeStore, name string, edit func(*volumeSpec)) driver.Dataset {
	meta, modes := metav1.ObjectMeta{Name: name}, []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	size := corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}
	claim := must(s.Client.PersistentVolumeClaims("default").Create(t.Context(), &corev1.PersistentVolumeClaim{ObjectMeta: meta,
		Spec: corev1.PersistentVolumeClaimSpec{AccessModes: modes, VolumeName: name, Resources: corev1.VolumeResourceRequirements{Requests: size}}}, metav1.CreateOptions{}))
	spec := volumeSpec{AccessModes: modes, Capacity: size, ClaimRef: &corev1.ObjectReference{Namespace: "default", Name: name, UID: claim.UID}}
	spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: "rook-ceph.rbd.csi.ceph.com", VolumeHandle: "handle",
		VolumeAttributes: map[string]string{"clusterID": "rook-ceph", "pool": "pool", "imageName": name}}
	edit(&spec)
	must(s.Client.PersistentVolumes().Create(t.Context(), &corev1.PersistentVolume{ObjectMeta: meta, Spec: spec}, metav1.CreateOptions{}))
	return driver.Dataset{Namespace: "default", Name: name, Parameters: map[string]string{"claims": name}}
}

func TestStore(t *testing.T) {
	s := KubeStore{Client: corev1client.NewForConfigOrDie(kubeapi.Start(t)), Namespace: "default", ClusterIDs: []string{"rook-ceph"}}
	attribute := func(key, value string) func(*volumeSpec) {
		return func(v *volumeSpec) { v.CSI.VolumeAttributes[key] = value }
	}
	for name, test := range map[string]struct {
		edit func(*volumeSpec)
		want string
	}{
		"static":             {attribute("staticVolume", "true"), "pool/handle"},
		"namespaced":         {attribute("radosNamespace", "team"), "pool/team/namespaced"},
		"other-ceph-cluster": {attribute("clusterID", "other"), "--cluster-ids"},
		"option-as-pool":     {attribute("pool", "--force"), "valid RBD image"},
		"path-as-image":      {attribute("imageName", "../other/image"), "valid RBD image"},
		"cephfs":             {func(v *volumeSpec) { v.CSI.Driver = "cephfs.csi.ceph.com" }, "not an RBD volume"},
		"available":          {func(v *volumeSpec) { v.ClaimRef = nil }, "not bound"},
		"other-tenant":       {func(v *volumeSpec) { v.ClaimRef.Namespace, v.ClaimRef.UID = "other", "other" }, "not bound"},
	} {
		v, err := s.Load(t.Context(), bind(t, s, name, test.edit))
		if err == nil && v.Image.String() != test.want || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got image %q and error %v, want %q", name, v.Image, err, test.want)
		}
	}

	d := bind(t, s, "data", func(*volumeSpec) {})
	first := must(s.Load(t.Context(), d))
	must(0, first.Save(t.Context(), State{HeldEpoch: 1}))
	second := must(s.Load(t.Context(), d))
	must(0, first.Save(t.Context(), State{HeldEpoch: 2}))
	if err := second.Save(t.Context(), second.State); second.State.HeldEpoch != 1 || !apierrors.IsConflict(err) {
		t.Errorf("saving the outdated state %+v returned %v, want a conflict", second.State, err)
	}
	d.Name = "second"
	for claims, want := range map[string]string{"data": "belongs to Dataset default/data", "data,static": "exactly one", "": "exactly one"} {
		d.Parameters["claims"] = claims
		if _, err := s.Load(t.Context(), d); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("a second Dataset with the claims %q got %v, want %q", claims, err, want)
		}
	}
}
