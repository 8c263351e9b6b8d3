package inventory

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	storagehelpers "k8s.io/component-helpers/storage/volume"
)

const (
	// AnnotationAllowOverwrite, with the value "true" on a PersistentVolume, a StorageClass or a pod, allows a restore to write to volumes
	// that may not be new. On a StorageClass, it also allows backup checks to use and delete them.
	AnnotationAllowOverwrite = "tripod.dev/allow-overwrite"

	scratchPrefix = "tripod-scratch-"
)

// FindClass returns the class that a claim with the given class name gets, or nil. Like Kubernetes, it uses the newest default class.
func FindClass(classes []storagev1.StorageClass, name string) (found *storagev1.StorageClass) {
	for i := range classes {
		class := &classes[i]
		isDefault := class.Annotations["storageclass.kubernetes.io/is-default-class"] == "true"
		if class.Name == name || name == "" && isDefault && (found == nil || found.CreationTimestamp.Before(&class.CreationTimestamp)) {
			found = class
		}
	}
	return found
}

func allowsOverwrite(o metav1.Object) bool {
	return o.GetAnnotations()[AnnotationAllowOverwrite] == "true"
}

// FixedPathParameters returns the sorted parameters with which a provisioner gives a new claim a directory or share that may
// already exist. It knows the parameters of csi-driver-nfs, csi-driver-smb, nfs-subdir-external-provisioner,
// local-path-provisioner, and the drivers of Amazon EFS and Azure.
func FixedPathParameters(class *storagev1.StorageClass) (keys []string) {
	for _, key := range slices.Sorted(maps.Keys(class.Parameters)) {
		value, fixed := class.Parameters[key], false
		switch strings.ToLower(key) {
		case "pathpattern", "subdir":
			fixed = isFixedPath(value)
		case "sharename", "containername":
			fixed = isFixedPath(value) && strings.HasSuffix(class.Provisioner, ".csi.azure.com")
		case "ensureuniquedirectory":
			fixed = strings.EqualFold(value, "false") && isFixedPath(class.Parameters["subPathPattern"])
		case "reuseaccesspoint":
			fixed = strings.EqualFold(value, "true")
		}
		if fixed {
			keys = append(keys, key)
		}
	}
	return keys
}

// isFixedPath is true for a path template without the PersistentVolume's name, which is the only variable that never repeats.
func isFixedPath(template string) bool {
	return template != "" && !slices.ContainsFunc([]string{"${pv.metadata.name}", "${.PV.name}", ".PVName"},
		func(variable string) bool { return strings.Contains(template, variable) })
}

// IsScratchClass is true if a check may overwrite and delete every volume of the class.
func IsScratchClass(class *storagev1.StorageClass) bool {
	return class != nil && allowsOverwrite(class) && len(FixedPathParameters(class)) == 0
}

// ScratchClass returns the class that replaces the given one in a restore into a separate namespace, or nil if the class cannot
// provision volumes. It is a copy without fixed paths. No existing volume has the copy's name as its class, so Kubernetes
// can only provision a new one. The name depends on the content, because a StorageClass is immutable.
func ScratchClass(class *storagev1.StorageClass) *storagev1.StorageClass {
	if IsScratchClass(class) {
		return class
	}
	if class == nil || class.Provisioner == storagehelpers.NotSupportedProvisioner {
		return nil
	}
	scratch := class.DeepCopy()
	scratch.ReclaimPolicy = new(corev1.PersistentVolumeReclaimDelete)
	for _, key := range FixedPathParameters(class) {
		delete(scratch.Parameters, key)
	}
	// Some provisioners read their settings from annotations. Those of Kubernetes would make the copy a default class.
	scratch.ObjectMeta = metav1.ObjectMeta{Annotations: scratch.Annotations}
	maps.DeleteFunc(scratch.Annotations, func(key, _ string) bool {
		return strings.Contains(key, "kubernetes.io/") || strings.HasPrefix(key, "tripod.dev/") || strings.HasPrefix(key, "argocd.argoproj.io/")
	})
	metav1.SetMetaDataAnnotation(&scratch.ObjectMeta, AnnotationAllowOverwrite, "true")
	content, _ := scratch.Marshal() // API types cannot fail to marshal
	sum := sha256.Sum256(content)
	scratch.Name = fmt.Sprintf("%s%s-%x", scratchPrefix, strings.TrimRight(fmt.Sprintf("%.36s", class.Name), ".-"), sum[:5])
	return scratch
}

// overwriteProblem says why a new claim of the class in the namespace could get storage that already holds data, or returns "".
func overwriteProblem(class *storagev1.StorageClass, volumes []corev1.PersistentVolume, namespace string) string {
	const allow = "kubectl annotate %s %s " + AnnotationAllowOverwrite + "=true"
	var fixed, remedy string
	if parameters := FixedPathParameters(class); len(parameters) > 0 {
		fixed, remedy = "parameter "+strings.Join(parameters, ", "), "Re-create the class without that parameter"
	} else if v := claimNamedVolume(class, volumes); v != nil {
		fixed = "see the location of PersistentVolume " + v.Name
		remedy = "Configure the provisioner to put the PersistentVolume's name into each path, and re-create the class"
	}
	reuses := fmt.Sprintf("StorageClass %s can give a new claim an existing directory (%s)", class.Name, fixed)
	switch {
	case fixed == "":
	case isScratchCopy(class.Name):
		return fmt.Sprintf("%s. Configure the provisioner to put the PersistentVolume's name into each path, and delete this copy of the class", reuses)
	case !allowsOverwrite(class):
		return fmt.Sprintf("%s, which a restore would overwrite. %s, or allow it: "+allow, reuses, remedy, "storageclass", class.Name)
	}
	for i := range volumes {
		v := &volumes[i]
		ref, inClass := v.Spec.ClaimRef, storagehelpers.GetPersistentVolumeClass(v) == class.Name
		inNamespace := ref != nil && ref.Namespace == namespace
		switch {
		case allowsOverwrite(v):
		case fixed != "" && inClass && inNamespace:
			return fmt.Sprintf("%s, so a restore would overwrite PersistentVolume %s. %s", reuses, v.Name, remedy)
		case inClass && allowsOverwrite(class):
		case inClass && ref == nil, inNamespace && ref.UID == "": // Kubernetes ignores the class of a volume that is reserved for a claim
			return fmt.Sprintf("a restored claim could bind the existing PersistentVolume %s and overwrite it. "+
				"Reserve the volume for another namespace with spec.claimRef, or allow it: "+allow, v.Name, "pv", v.Name)
		}
	}
	return ""
}

// overwrittenInlineVolume returns a volume whose files Velero would overwrite by restoring the pod, or "". Such a volume, for
// example an NFS share, is defined in the pod itself, so the restored pod mounts the original.
func overwrittenInlineVolume(pod *corev1.Pod) string {
	annotated := strings.Split(pod.Annotations[velerov1.VolumesToBackupAnnotation], ",")
	for _, v := range pod.Spec.Volumes {
		isNew := v.PersistentVolumeClaim != nil || v.Ephemeral != nil || v.EmptyDir != nil
		notCopied := v.HostPath != nil || v.ConfigMap != nil || v.Secret != nil || v.Projected != nil || v.DownwardAPI != nil
		if !isNew && !notCopied && slices.Contains(annotated, v.Name) && !allowsOverwrite(pod) {
			return v.Name
		}
	}
	return ""
}

// InlineVolumeProblem says why a restore of the namespace could not avoid overwriting a pod's inline volume, or returns "".
func (n *Namespace) InlineVolumeProblem() string {
	for i := range n.Pods {
		pod := &n.Pods[i]
		if volume := overwrittenInlineVolume(pod); volume != "" && needsRestore(pod) {
			return fmt.Sprintf("a restore of pod %s would overwrite the files of its volume %s, which is not a PersistentVolumeClaim. "+
				"Remove the volume from the pod's annotation %s, or allow it with the annotation %s=true",
				pod.Name, volume, velerov1.VolumesToBackupAnnotation, AnnotationAllowOverwrite)
		}
	}
	return ""
}
