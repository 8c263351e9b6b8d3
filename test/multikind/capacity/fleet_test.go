package capacity

import (
	"fmt"
	"math/rand/v2"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	volumehelper "k8s.io/component-helpers/storage/volume"

	"tripod.dev/tripod/internal/readiness/packing"
)

const driver, gpu = "disk.example.test", "example.test/gpu"

// fleet is a surviving cluster, and the pods that an outage brings to it.
type fleet struct {
	packing.Cluster
	*rand.Rand
	additional []packing.Replicas
	// rarity is the inverse probability of each constraint, so that both plain and heavily constrained fleets occur.
	rarity int
}

func pick[T any](f *fleet, values ...T) T { return values[f.IntN(len(values))] }

func (f *fleet) sometimes() bool { return f.IntN(f.rarity) == 0 }

func (f *fleet) zone() string { return pick(f, "a", "b", "c") }

func resources(milliCPU, mebibytes int64) corev1.ResourceList {
	return corev1.ResourceList{"cpu": *resource.NewMilliQuantity(milliCPU, resource.DecimalSI), "memory": *resource.NewQuantity(mebibytes<<20, resource.BinarySI)}
}

func randomFleet(r *rand.Rand) *fleet {
	f := &fleet{Rand: r}
	f.rarity = pick(f, 5, 10, 20, 40)
	f.StorageClasses = []storagev1.StorageClass{{ObjectMeta: metav1.ObjectMeta{Name: "zonal"}, Provisioner: driver, VolumeBindingMode: new(storagev1.VolumeBindingWaitForFirstConsumer),
		AllowedTopologies: []corev1.TopologySelectorTerm{{MatchLabelExpressions: []corev1.TopologySelectorLabelRequirement{{Key: corev1.LabelTopologyZone, Values: []string{"a", "b"}}}}}}}
	for _, name := range []string{"pay", "shop"} {
		f.Namespaces = append(f.Namespaces, corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"team": name}}})
		if f.sometimes() {
			limited := pick[corev1.ResourceName](f, "pods", "cpu", "requests.cpu", "limits.cpu")
			hard := corev1.ResourceList{limited: resource.MustParse(pick(f, "6", "12", "40"))}
			f.Quotas = append(f.Quotas, corev1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Namespace: name, Name: "quota"},
				Spec:   corev1.ResourceQuotaSpec{Hard: hard, Scopes: pick(f, nil, []corev1.ResourceQuotaScope{"NotBestEffort"}, []corev1.ResourceQuotaScope{"Terminating"})},
				Status: corev1.ResourceQuotaStatus{Hard: hard, Used: corev1.ResourceList{limited: resource.MustParse("3")}}})
		}
	}
	for i := range 3 + f.IntN(18) {
		f.addNode(fmt.Sprint("node-", i))
	}
	if f.sometimes() {
		f.Pods = append(f.Pods, *f.pod("pending"))
	}
	for i := range 1 + f.IntN(6) {
		replicas := packing.Replicas{Pod: f.pod(fmt.Sprint("workload-", i)), Count: 1 + f.IntN(8)}
		if f.IntN(f.rarity) < 2 {
			replicas.Count = 1
			f.addVolume(replicas.Pod)
		}
		f.additional = append(f.additional, replicas)
	}
	return f
}

func (f *fleet) addNode(name string) {
	cores := pick[int64](f, 4, 8, 16)
	n := corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{
		corev1.LabelHostname: name, corev1.LabelTopologyZone: f.zone(), "rack": fmt.Sprint(f.IntN(6)), "disk": pick(f, "ssd", "ssd", "hdd")}}}
	n.Status = corev1.NodeStatus{Allocatable: resources(cores*1000, cores*pick[int64](f, 2048, 4096)), Conditions: []corev1.NodeCondition{{Type: "Ready", Status: "True"}}}
	n.Status.Allocatable["pods"], n.Status.Allocatable[gpu] = resource.MustParse(pick(f, "6", "110", "110")), resource.MustParse(pick(f, "0", "4"))
	n.Spec.Unschedulable = f.sometimes()
	if f.sometimes() {
		n.Spec.Taints = []corev1.Taint{{Key: "dedicated", Effect: pick[corev1.TaintEffect](f, "NoSchedule", "NoExecute", "PreferNoSchedule")}}
	}
	if f.sometimes() {
		delete(n.Labels, pick(f, corev1.LabelTopologyZone, "rack"))
	}
	f.Nodes = append(f.Nodes, n)
	f.CSINodes = append(f.CSINodes, storagev1.CSINode{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: storagev1.CSINodeSpec{
		Drivers: []storagev1.CSINodeDriver{{Name: driver, Allocatable: &storagev1.VolumeNodeResources{Count: new(pick[int32](f, 1, 16))}}}}})
	for i := range f.IntN(4) {
		pod := f.pod(fmt.Sprint(name, "-", i))
		pod.Spec.NodeName = name
		if f.sometimes() {
			f.addVolume(pod)
		}
		f.Pods = append(f.Pods, *pod)
	}
}

func (f *fleet) pod(name string) *corev1.Pod {
	container := func() corev1.Container {
		requests := resources(pick[int64](f, 100, 250, 500, 1000, 2000, 4000), pick[int64](f, 128, 512, 1024, 4096, 8192))
		c := corev1.Container{Name: "main", Resources: corev1.ResourceRequirements{Requests: requests, Limits: pick(f, nil, requests)}}
		if f.sometimes() {
			requests[gpu] = resource.MustParse("1")
		}
		if f.sometimes() {
			c.Ports = []corev1.ContainerPort{{HostPort: pick[int32](f, 80, 443), HostIP: pick(f, "", "127.0.0.1", "127.0.0.2"), Protocol: pick[corev1.Protocol](f, "TCP", "TCP", "UDP")}}
		}
		return c
	}
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: pick(f, "pay", "shop"), Name: name, UID: types.UID(name), Labels: map[string]string{"app": fmt.Sprint(f.IntN(5))}},
		Spec: corev1.PodSpec{SchedulerName: corev1.DefaultSchedulerName, Containers: []corev1.Container{container()}, Affinity: &corev1.Affinity{}}}
	if f.sometimes() {
		pod.Spec.InitContainers = []corev1.Container{container()}
		pod.Spec.InitContainers[0].RestartPolicy = pick(f, nil, new(corev1.ContainerRestartPolicyAlways))
	}
	if f.sometimes() {
		pod.Spec.Overhead = resources(250, 128)
	}
	f.constrain(pod)
	return pod
}

func (f *fleet) constrain(pod *corev1.Pod) {
	selector := func() *metav1.LabelSelector {
		return &metav1.LabelSelector{MatchLabels: pick(f, pod.Labels, pod.Labels, map[string]string{"app": fmt.Sprint(f.IntN(5))})}
	}
	terms := func() (terms []corev1.PodAffinityTerm) {
		for range pick(f, 1, 1, 1, 2) {
			terms = append(terms, corev1.PodAffinityTerm{LabelSelector: selector(), TopologyKey: pick(f, corev1.LabelHostname, corev1.LabelHostname, corev1.LabelTopologyZone, "rack"),
				NamespaceSelector: pick(f, nil, nil, &metav1.LabelSelector{}, &metav1.LabelSelector{MatchLabels: map[string]string{"team": "pay"}})})
		}
		return terms
	}
	if f.sometimes() {
		pod.Spec.NodeSelector = map[string]string{"disk": "ssd"}
	}
	if f.sometimes() {
		pod.Spec.Tolerations = []corev1.Toleration{{Key: pick(f, "dedicated", ""), Operator: corev1.TolerationOpExists}}
	}
	if f.sometimes() {
		pod.Spec.Affinity.NodeAffinity = &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: f.zoneSelector(corev1.NodeSelectorOpNotIn)}
	}
	if f.sometimes() {
		pod.Spec.Affinity.PodAffinity = &corev1.PodAffinity{RequiredDuringSchedulingIgnoredDuringExecution: terms()}
	}
	if f.sometimes() {
		pod.Spec.Affinity.PodAntiAffinity = &corev1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: terms()}
	}
	for _, key := range []string{corev1.LabelTopologyZone, pick(f, corev1.LabelHostname, "rack")} {
		if f.sometimes() {
			pod.Spec.TopologySpreadConstraints = append(pod.Spec.TopologySpreadConstraints, corev1.TopologySpreadConstraint{
				TopologyKey: key, MaxSkew: pick[int32](f, 1, 1, 2), LabelSelector: selector(), WhenUnsatisfiable: corev1.DoNotSchedule, MinDomains: pick(f, nil, nil, nil, new(int32(4))),
				NodeAffinityPolicy: pick(f, nil, new(corev1.NodeInclusionPolicyIgnore)), NodeTaintsPolicy: pick(f, nil, new(corev1.NodeInclusionPolicyHonor))})
		}
	}
}

func (f *fleet) zoneSelector(operator corev1.NodeSelectorOperator) *corev1.NodeSelector {
	return &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{
		MatchExpressions: []corev1.NodeSelectorRequirement{{Key: corev1.LabelTopologyZone, Operator: operator, Values: []string{f.zone()}}}}}}
}

func (f *fleet) addVolume(pod *corev1.Pod) {
	pod.Spec.Volumes = []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: pod.Name}}}}
	claim := corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name, ResourceVersion: "1"},
		Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: new("zonal"), AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}}}
	if bound := f.IntN(3) > 0; bound {
		volume := corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: pod.Name, ResourceVersion: "1"}}
		volume.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: driver, VolumeHandle: pod.Name}
		if f.IntN(2) == 0 {
			volume.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: f.zoneSelector(corev1.NodeSelectorOpIn)}
		} else {
			volume.Labels = map[string]string{pick(f, corev1.LabelTopologyZone, corev1.LabelFailureDomainBetaZone): pick(f, f.zone(), "a__b")}
		}
		f.Volumes = append(f.Volumes, volume)
		claim.Spec.VolumeName, claim.Status.Phase, claim.Annotations = volume.Name, corev1.ClaimBound, map[string]string{volumehelper.AnnBindCompleted: "yes"}
	}
	f.Claims = append(f.Claims, claim)
}
