package packing

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/component-helpers/storage/ephemeral"
	volumehelper "k8s.io/component-helpers/storage/volume"
	"k8s.io/utils/ptr"
)

// attachmentPrefix and a CSI driver's name form a resource that stands for a node's volume limit.
const attachmentPrefix = corev1.ResourceAttachableVolumesPrefix + "csi-"

func isAttachment(name corev1.ResourceName) bool {
	return strings.HasPrefix(string(name), attachmentPrefix)
}

// storage indexes a cluster's storage objects by NAME or NAMESPACE/NAME.
type storage struct {
	claims       map[string]*corev1.PersistentVolumeClaim
	volumes      map[string]*corev1.PersistentVolume
	classes      map[string]*storagev1.StorageClass
	drivers      map[string]*storagev1.CSIDriver
	csiNodes     map[string]*storagev1.CSINode
	defaultClass string
	// users counts the existing and additional pods that mount each claim.
	users map[string]int
	// zonal marks the CSI drivers whose volumes only some nodes can reach.
	zonal map[string]bool
}

func indexByName[T any, P interface {
	*T
	metav1.Object
}](lists ...[]T) map[string]*T {
	index := map[string]*T{}
	for _, list := range lists {
		for i := range list {
			index[strings.TrimPrefix(P(&list[i]).GetNamespace()+"/"+P(&list[i]).GetName(), "/")] = &list[i]
		}
	}
	return index
}

func newStorage(c *Cluster, additional []Replicas) *storage {
	s := &storage{claims: indexByName(c.NewClaims, c.Claims), volumes: indexByName(c.Volumes), classes: indexByName(c.StorageClasses),
		drivers: indexByName(c.CSIDrivers), csiNodes: indexByName(c.CSINodes), users: map[string]int{}, zonal: map[string]bool{}}
	for _, class := range c.StorageClasses {
		if class.Annotations["storageclass.kubernetes.io/is-default-class"] == "true" &&
			(s.defaultClass == "" || class.CreationTimestamp.After(s.classes[s.defaultClass].CreationTimestamp.Time)) {
			s.defaultClass = class.Name
		}
	}
	for _, n := range c.CSINodes {
		for _, driver := range n.Spec.Drivers {
			s.zonal[driver.Name] = s.zonal[driver.Name] || len(driver.TopologyKeys) > 0
		}
	}
	for i := range c.Pods {
		for _, key := range claimKeys(&c.Pods[i]) {
			s.users[key]++
		}
	}
	for _, replicas := range additional {
		for _, key := range claimKeys(replicas.Pod) {
			s.users[key] += replicas.Count
		}
	}
	return s
}

func claimKeys(pod *corev1.Pod) (keys []string) {
	for _, v := range pod.Spec.Volumes {
		if v.PersistentVolumeClaim != nil {
			keys = append(keys, pod.Namespace+"/"+v.PersistentVolumeClaim.ClaimName)
		} else if v.Ephemeral != nil && pod.Spec.NodeName != "" {
			keys = append(keys, pod.Namespace+"/"+ephemeral.VolumeClaimName(pod, &v))
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// claimsPerPod returns the claims that are created for each pod.
func claimsPerPod(pod *corev1.Pod) (claims []*corev1.PersistentVolumeClaim) {
	for _, v := range pod.Spec.Volumes {
		if v.Ephemeral != nil && v.Ephemeral.VolumeClaimTemplate != nil {
			t := v.Ephemeral.VolumeClaimTemplate
			claims = append(claims, &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: v.Name, Annotations: t.Annotations}, Spec: t.Spec})
		}
	}
	return claims
}

// constrain applies a group's volumes to the group, and adds their attachments to its requests.
func (s *storage) constrain(g *group, requests amounts) {
	claims := claimsPerPod(g.Pod)
	for _, key := range claimKeys(g.Pod) {
		claim := s.claims[key]
		if claim == nil || claim.DeletionTimestamp != nil {
			g.rejection = fmt.Sprintf("PersistentVolumeClaim %s does not exist or is being deleted. Create it in this cluster", key)
			continue
		}
		shareable := slices.Contains(claim.Spec.AccessModes, corev1.ReadWriteMany) || slices.Contains(claim.Spec.AccessModes, corev1.ReadOnlyMany)
		if s.users[key] > 1 && (!shareable || claim.Spec.VolumeName == "") {
			g.unsupported = fmt.Sprintf("several pods share PersistentVolumeClaim %s, which is unbound or limited to one node", key)
		}
		claims = append(claims, claim)
	}
	for _, claim := range claims {
		if driver := s.driverOf(claim); driver != "" {
			requests[corev1.ResourceName(attachmentPrefix+driver)]++
		}
		if claim.Spec.VolumeName == "" {
			s.constrainUnbound(g, claim)
		} else if volume := s.volumes[claim.Spec.VolumeName]; volume != nil && claim.Status.Phase == corev1.ClaimBound {
			g.volumeFilters = append(g.volumeFilters, func(n *node) bool {
				return volumehelper.CheckNodeAffinity(volume, n.Labels) == nil && inZoneOf(volume, n)
			})
		} else {
			g.unsupported = fmt.Sprintf("PersistentVolumeClaim %s is not bound to its volume", claim.Name)
		}
	}
	for _, v := range g.Pod.Spec.Volumes {
		if v.ISCSI != nil || v.RBD != nil || v.GCEPersistentDisk != nil || v.AWSElasticBlockStore != nil {
			g.unsupported = fmt.Sprintf("volume %s names a disk directly. Use a PersistentVolumeClaim", v.Name)
		}
	}
}

func (s *storage) constrainUnbound(g *group, claim *corev1.PersistentVolumeClaim) {
	class := s.classes[s.classOf(claim)]
	if class == nil || class.Provisioner == volumehelper.NotSupportedProvisioner || claim.Spec.Selector != nil {
		g.unsupported = fmt.Sprintf("no StorageClass can provision PersistentVolumeClaim %s. Create the class, or bind the claim in advance", claim.Name)
		return
	}
	immediate := ptr.Deref(class.VolumeBindingMode, storagev1.VolumeBindingImmediate) == storagev1.VolumeBindingImmediate
	switch driver := s.drivers[class.Provisioner]; {
	case immediate && claim.UID != "" || volumehelper.IsDelayBindingProvisioning(claim):
		g.unsupported = fmt.Sprintf("PersistentVolumeClaim %s is still waiting for its volume. Check the claim's events", claim.Name)
	case immediate && (s.zonal[class.Provisioner] || len(class.AllowedTopologies) > 0):
		g.unsupported = fmt.Sprintf("StorageClass %s chooses a zone before the pod is scheduled. Use volumeBindingMode WaitForFirstConsumer", class.Name)
	case !immediate && driver != nil && ptr.Deref(driver.Spec.StorageCapacity, false):
		g.unsupported = fmt.Sprintf("scheduling depends on the free space of StorageClass %s. Bind PersistentVolumeClaim %s in advance", class.Name, claim.Name)
	case len(class.AllowedTopologies) > 0:
		g.volumeFilters = append(g.volumeFilters, func(n *node) bool { return inTopologies(class.AllowedTopologies, n) })
	}
}

func (s *storage) classOf(claim *corev1.PersistentVolumeClaim) string {
	if volumehelper.PersistentVolumeClaimHasClass(claim) {
		return volumehelper.GetPersistentVolumeClaimClass(claim)
	}
	return s.defaultClass
}

func (s *storage) driverOf(claim *corev1.PersistentVolumeClaim) string {
	if volume := s.volumes[claim.Spec.VolumeName]; volume != nil {
		if volume.Spec.CSI != nil {
			return volume.Spec.CSI.Driver
		}
		return volume.Annotations[volumehelper.AnnMigratedTo]
	}
	if class := s.classes[s.classOf(claim)]; class != nil {
		return class.Provisioner
	}
	return ""
}

// freeAttachments returns how many more volumes each CSI driver can attach to a node.
func (s *storage) freeAttachments(nodeName string, pods []*corev1.Pod, resources []corev1.ResourceName) amounts {
	free, counted := amounts{}, map[string]bool{}
	for _, name := range resources {
		if isAttachment(name) {
			free[name] = math.Inf(1)
		}
	}
	for _, driver := range cmp.Or(s.csiNodes[nodeName], &storagev1.CSINode{}).Spec.Drivers {
		if driver.Allocatable != nil && driver.Allocatable.Count != nil {
			free[corev1.ResourceName(attachmentPrefix+driver.Name)] = float64(*driver.Allocatable.Count)
		}
	}
	for _, pod := range pods {
		for _, key := range claimKeys(pod) {
			if claim := s.claims[key]; claim != nil && !counted[key] {
				counted[key] = true
				free[corev1.ResourceName(attachmentPrefix+s.driverOf(claim))]--
			}
		}
	}
	return free
}

func inTopologies(terms []corev1.TopologySelectorTerm, n *node) bool {
	return slices.ContainsFunc(terms, func(term corev1.TopologySelectorTerm) bool {
		return len(term.MatchLabelExpressions) > 0 && !slices.ContainsFunc(term.MatchLabelExpressions, func(e corev1.TopologySelectorLabelRequirement) bool {
			value, found := n.Labels[e.Key]
			return !found || !slices.Contains(e.Values, value)
		})
	})
}

// zoneLabels maps the labels of the scheduler's VolumeZone plugin to their current names.
var zoneLabels = map[string]string{
	corev1.LabelTopologyZone: corev1.LabelTopologyZone, corev1.LabelFailureDomainBetaZone: corev1.LabelTopologyZone,
	corev1.LabelTopologyRegion: corev1.LabelTopologyRegion, corev1.LabelFailureDomainBetaRegion: corev1.LabelTopologyRegion,
}

// inZoneOf follows the VolumeZone plugin, which accepts any node that has none of the labels.
func inZoneOf(volume *corev1.PersistentVolume, n *node) bool {
	labeled, matches := false, true
	for key, current := range zoneLabels {
		labeled = labeled || labels.Set(n.Labels).Has(key)
		if zones := volume.Labels[key]; zones != "" && !slices.Contains(strings.Split(zones, "__"), cmp.Or(n.Labels[key], n.Labels[current])) {
			matches = false
		}
	}
	return matches || !labeled
}
