package v1alpha1

// StorageClassMapping maps a fleet-wide storage class name to a StorageClass in one cluster.
type StorageClassMapping struct {
	// Name is the fleet-wide name that templates use, such as fast. Each cluster maps it to its own equivalent
	// StorageClass.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$`
	Name string `json:"name"`
	// Local is the StorageClass in this cluster.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$`
	Local string `json:"local"`
}

// StorageClasses is one cluster's part of the fleet's mapping of storage classes.
// +kubebuilder:validation:MaxItems=64
// +listType=map
// +listMapKey=name
type StorageClasses []StorageClassMapping

// Local is the cluster's class for a class of the fleet. A name that is not mapped stays.
func (s StorageClasses) Local(name string) string {
	for _, m := range s {
		if m.Name == name {
			return m.Local
		}
	}
	return name
}

// From is this cluster's class for a class of the source cluster. The class of the fleet
// lies between the two: the first one that the source serves with its class, or else the one
// of the same name.
func (s StorageClasses) From(source StorageClasses, class string) string {
	for _, m := range source {
		if m.Local == class {
			return s.Local(m.Name)
		}
	}
	return s.Local(class)
}

// Changes lists the classes of a source cluster that have another name in this one.
func (s StorageClasses) Changes(source StorageClasses) map[string]string {
	changes := map[string]string{}
	note := func(class string) {
		if here := s.From(source, class); here != class {
			changes[class] = here
		}
	}
	for _, m := range source {
		note(m.Local)
	}
	for _, m := range s {
		note(m.Name)
	}
	return changes
}

// RenameStorageClasses replaces, in place, every storage class that an object's spec names, and
// reports whether one has changed. Claims, the claim templates of StatefulSets and pods, and
// most custom kinds call the field storageClassName. An empty name asks for no class, and stays.
func RenameStorageClasses(object map[string]any, rename func(string) string) bool {
	return renameStorageClasses(object["spec"], rename)
}

func renameStorageClasses(value any, rename func(string) string) (changed bool) {
	switch v := value.(type) {
	case map[string]any:
		if class, _ := v["storageClassName"].(string); class != "" {
			v["storageClassName"] = rename(class)
			changed = v["storageClassName"] != class
		}
		for _, inner := range v {
			changed = renameStorageClasses(inner, rename) || changed
		}
	case []any:
		for _, inner := range v {
			changed = renameStorageClasses(inner, rename) || changed
		}
	}
	return changed
}
