package v1alpha1

import (
	"cmp"
	"slices"
)

// GuardSecretPrefix and a dataset's name make the name of the Secret with its guard's
// certificate, which the agent keeps in the dataset's namespace.
const GuardSecretPrefix = "tripod-guard-"

// StatefulSetOf names the StatefulSet that runs a replica of a dataset, given the replica's parameters.
func StatefulSetOf(dataset string, parameters map[string]string) string {
	return cmp.Or(parameters["statefulSet"], dataset)
}

// CredentialsSecretOf names the Secret with a replica's passwords, given the replica's parameters.
func CredentialsSecretOf(dataset string, parameters map[string]string) string {
	return cmp.Or(parameters["credentialsSecret"], dataset+"-credentials")
}

// Member returns the entry of a cluster in spec.members, or nil.
func (d *Dataset) Member(cluster string) *DatasetMember {
	for i := range d.Spec.Members {
		if d.Spec.Members[i].Cluster == cluster {
			return &d.Spec.Members[i]
		}
	}
	return nil
}

// RunsOn is true for a dataset's StatefulSet, the Service of that name, and its credentials.
func (d *Dataset) RunsOn(kind, name string) bool {
	return slices.ContainsFunc(d.Spec.Members, func(m DatasetMember) bool {
		if kind == "Secret" {
			return name == CredentialsSecretOf(d.Name, m.Parameters)
		}
		return (kind == "StatefulSet" || kind == "Service") && name == StatefulSetOf(d.Name, m.Parameters)
	})
}
