package inventory

import (
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	storagehelpers "k8s.io/component-helpers/storage/volume"
)

// uniqueID matches a UUID, such as the one in a PersistentVolume's name, and the namespace of a check.
var uniqueID = regexp.MustCompile(`[0-9a-f]{8}([-_]?[0-9a-f]{4}){4}[0-9a-f]{8}|tripod-check-[0-9a-f]{16}`)

// Location returns the path or the ID of a volume's storage.
func Location(v *corev1.PersistentVolume) string {
	switch s := v.Spec; {
	case s.CSI != nil:
		return s.CSI.VolumeHandle
	case s.NFS != nil:
		return s.NFS.Path
	case s.HostPath != nil:
		return s.HostPath.Path
	case s.Local != nil:
		return s.Local.Path
	}
	return ""
}

// IsNamedAfterClaim is true if a provisioner has derived the volume's location from its claim's name. Another claim of that name
// then gets the same storage. The admission policy tripod-agent-new-volumes has the same rule.
func IsNamedAfterClaim(v *corev1.PersistentVolume) bool {
	ref, location := v.Spec.ClaimRef, Location(v)
	if ref == nil || ref.UID == "" || !strings.HasSuffix(v.Name, string(ref.UID)) || uniqueID.MatchString(location) {
		return false
	}
	if isScratchCopy(v.Spec.StorageClassName) && strings.Contains(location, ref.Namespace) { // That namespace never holds production data.
		return false
	}
	named, _ := regexp.MatchString(`(^|[^a-z0-9])`+regexp.QuoteMeta(ref.Name)+`($|[^a-z0-9])`, location) // The pattern is valid.
	return named
}

func isScratchCopy(class string) bool { return strings.HasPrefix(class, scratchPrefix) }

// claimNamedVolume returns a volume which shows that the provisioner's own configuration fixes the paths of the class, or nil.
func claimNamedVolume(class *storagev1.StorageClass, volumes []corev1.PersistentVolume) *corev1.PersistentVolume {
	for i := range volumes {
		v := &volumes[i]
		if storagehelpers.GetPersistentVolumeClass(v) == class.Name && !v.CreationTimestamp.Before(&class.CreationTimestamp) && IsNamedAfterClaim(v) {
			return v
		}
	}
	return nil
}

// ClassAllowsOverwrite is true if the volume's class allows a recovery to write to it. It never allows a second volume on the same storage.
func ClassAllowsOverwrite(v *corev1.PersistentVolume, classes []storagev1.StorageClass, volumes []corev1.PersistentVolume) bool {
	name := storagehelpers.GetPersistentVolumeClass(v)
	class := FindClass(classes, name)
	return name != "" && class != nil && allowsOverwrite(class) && !(IsNamedAfterClaim(v) &&
		slices.ContainsFunc(volumes, func(other corev1.PersistentVolume) bool {
			return other.Name != v.Name && Location(&other) == Location(v)
		}))
}
