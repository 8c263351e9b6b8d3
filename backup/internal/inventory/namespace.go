package inventory

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Namespace holds the claims of a namespace, and the pods and workloads that may use them.
type Namespace struct {
	Name   string
	Claims []corev1.PersistentVolumeClaim
	// Pods excludes pods that have terminated or are being deleted.
	Pods []corev1.Pod
	// AnnotatedForFileBackup is true if a pod's annotation asks Velero to copy the files of a claim instead of taking a snapshot.
	// Velero also obeys the annotation of a pod that has terminated.
	AnnotatedForFileBackup bool

	workloads []workload
}

type workload struct {
	metav1.Object
	template       corev1.PodTemplateSpec
	claimTemplates []corev1.PersistentVolumeClaim
}

// ReadNamespace lists a namespace's claims, pods and workloads.
func ReadNamespace(ctx context.Context, api client.Reader, name string) (*Namespace, error) {
	var (
		claims       corev1.PersistentVolumeClaimList
		pods         corev1.PodList
		statefulSets appsv1.StatefulSetList
		deployments  appsv1.DeploymentList
		daemonSets   appsv1.DaemonSetList
		cronJobs     batchv1.CronJobList
	)
	if err := listAll(ctx, api, name, &claims, &pods, &statefulSets, &deployments, &daemonSets, &cronJobs); err != nil {
		return nil, err
	}
	n := &Namespace{Name: name, Claims: claims.Items, AnnotatedForFileBackup: slices.ContainsFunc(pods.Items, annotatesClaim)}
	n.Pods = slices.DeleteFunc(pods.Items, func(pod corev1.Pod) bool {
		return pod.DeletionTimestamp != nil || pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
	})
	for _, w := range statefulSets.Items {
		n.workloads = append(n.workloads, workload{&w, w.Spec.Template, w.Spec.VolumeClaimTemplates})
	}
	for _, w := range deployments.Items {
		n.workloads = append(n.workloads, workload{&w, w.Spec.Template, nil})
	}
	for _, w := range daemonSets.Items {
		n.workloads = append(n.workloads, workload{&w, w.Spec.Template, nil})
	}
	for _, w := range cronJobs.Items {
		n.workloads = append(n.workloads, workload{&w, w.Spec.JobTemplate.Spec.Template, nil})
	}
	return n, nil
}

func annotatesClaim(pod corev1.Pod) bool {
	annotated := strings.Split(pod.Annotations[velerov1.VolumesToBackupAnnotation], ",")
	return slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
		return v.PersistentVolumeClaim != nil && slices.Contains(annotated, v.Name)
	})
}

func listAll(ctx context.Context, api client.Reader, namespace string, lists ...client.ObjectList) error {
	for _, list := range lists {
		if err := api.List(ctx, list, client.InNamespace(namespace)); err != nil {
			return fmt.Errorf("cannot list the objects that a backup depends on: %w", err)
		}
	}
	return nil
}

// HasData is true for a claim whose data a backup must contain.
func HasData(claim *corev1.PersistentVolumeClaim) bool {
	return claim.Status.Phase == corev1.ClaimBound && claim.DeletionTimestamp == nil && !Excluded(claim) && controllerKind(claim) != "Pod"
}

// FileClaims returns the claims with data whose storage class is not one of snapshotClasses.
func (n *Namespace) FileClaims(snapshotClasses []string) (names []string) {
	for i := range n.Claims {
		if claim := &n.Claims[i]; HasData(claim) && !slices.Contains(snapshotClasses, ptr.Deref(claim.Spec.StorageClassName, "")) {
			names = append(names, claim.Name)
		}
	}
	return names
}

// ClaimsOf returns the names of the claims that a pod refers to.
func ClaimsOf(pod *corev1.PodSpec) (names []string) {
	for _, v := range pod.Volumes {
		if v.PersistentVolumeClaim != nil {
			names = append(names, v.PersistentVolumeClaim.ClaimName)
		}
	}
	return names
}

// Consumer returns a pod of the application that refers to the claim, or nil.
func (n *Namespace) Consumer(claim string) *corev1.Pod {
	for i := range n.Pods {
		if pod := &n.Pods[i]; pod.Labels[LabelHelper] == "" && slices.Contains(ClaimsOf(&pod.Spec), claim) {
			return pod
		}
	}
	return nil
}

// Mounted is true if Velero's file-system backup can read the claim. That requires a running pod in the
// backup with a regular container that mounts it.
func (n *Namespace) Mounted(claim string) bool {
	return slices.ContainsFunc(n.Pods, func(pod corev1.Pod) bool {
		i := slices.IndexFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
			return v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ClaimName == claim
		})
		return i >= 0 && pod.Status.Phase == corev1.PodRunning && !Excluded(&pod) && slices.ContainsFunc(pod.Spec.Containers, func(c corev1.Container) bool {
			return slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == pod.Spec.Volumes[i].Name })
		})
	})
}

// FutureConsumer returns the template of the pod that a workload would create for the claim, and all
// existing claims of that pod. Both are empty if no workload refers to the claim.
func (n *Namespace) FutureConsumer(claim string) (corev1.PodTemplateSpec, []string) {
	ordinal, err := strconv.Atoi(claim[strings.LastIndexByte(claim, '-')+1:])
	for _, w := range n.workloads {
		claims := ClaimsOf(&w.template.Spec)
		if err == nil {
			for _, t := range w.claimTemplates {
				claims = append(claims, fmt.Sprintf("%s-%s-%d", t.Name, w.GetName(), ordinal))
			}
		}
		if slices.Contains(claims, claim) {
			return w.template, slices.DeleteFunc(claims, func(name string) bool { return n.claim(name) == nil })
		}
	}
	return corev1.PodTemplateSpec{}, nil
}

func (n *Namespace) claim(name string) *corev1.PersistentVolumeClaim {
	if i := slices.IndexFunc(n.Claims, func(c corev1.PersistentVolumeClaim) bool { return c.Name == name }); i >= 0 {
		return &n.Claims[i]
	}
	return nil
}
