// Package kubefields has kube-apiserver's own rules of field selectors, for tests that compare with them.
package kubefields

import (
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/kubernetes/pkg/api/legacyscheme"
	_ "k8s.io/kubernetes/pkg/controlplane" // installs every group of kube-apiserver
	"k8s.io/kubernetes/pkg/registry/apps/replicaset"
	"k8s.io/kubernetes/pkg/registry/batch/job"
	"k8s.io/kubernetes/pkg/registry/certificates/certificates"
	eventregistry "k8s.io/kubernetes/pkg/registry/core/event"
	"k8s.io/kubernetes/pkg/registry/core/namespace"
	"k8s.io/kubernetes/pkg/registry/core/node"
	podregistry "k8s.io/kubernetes/pkg/registry/core/pod"
	"k8s.io/kubernetes/pkg/registry/core/replicationcontroller"
	"k8s.io/kubernetes/pkg/registry/core/secret"
	"k8s.io/kubernetes/pkg/registry/core/service"
	"k8s.io/kubernetes/pkg/registry/resource/resourceslice"
)

// Scheme knows every kind of kube-apiserver, and its field labels.
var Scheme = legacyscheme.Scheme

// Values are the functions by which kube-apiserver selects. Those of
// ClusterTrustBundle and PodCertificateRequest are not exported: their labels are compared, only.
var Values = map[string]storage.AttrFunc{
	"Pod": podregistry.GetAttrs, "Node": node.GetAttrs, "Namespace": namespace.GetAttrs, "Secret": secret.GetAttrs, "Service": service.GetAttrs,
	"ReplicationController": replicationcontroller.GetAttrs, "Event": eventregistry.GetAttrs, "ReplicaSet": replicaset.GetAttrs, "Job": job.GetAttrs,
	"CertificateSigningRequest": certificates.GetAttrs, "ResourceSlice": resourceslice.GetAttrs,
}
