package restore

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/restorejob"
)

const (
	// LabelName has the restore's name on every object of a point-in-time restore.
	LabelName = v1alpha1.LabelRestore
	// LabelOwner has the UID of a restore's ConfigMap on the objects that the restore has created.
	LabelOwner = "tripod.dev/restore-uid"

	recordKey, jobKey = "restore.json", "job.json"
	// downloadSuffix ends the names of the Secret and the NetworkPolicy that only the download needs.
	downloadSuffix = "-download"
)

// Purpose says what a restore's pod does.
type Purpose string

// Purposes.
const (
	// PurposeDatabase serves the restored database from a StatefulSet until it is deleted.
	PurposeDatabase Purpose = "Database"
	// PurposeCheck runs a command against the restored database, and exits.
	PurposeCheck Purpose = "Check"
	// PurposeQuery only reads the archive, and exits.
	PurposeQuery Purpose = "Query"
)

// Record describes a restore. It has no credentials.
type Record struct {
	Namespace string         `json:"namespace"`
	Name      string         `json:"name"`
	Purpose   Purpose        `json:"purpose"`
	Archive   archive.ID     `json:"archive"`
	Driver    string         `json:"driver"`
	Port      int32          `json:"port"`
	Store     string         `json:"store"`
	Target    archive.Target `json:"target,omitzero"`
	AsOf      time.Time      `json:"asOf,omitzero"`
	// UID and CreatedAt are those of the ConfigMap.
	UID       types.UID `json:"uid,omitempty"`
	CreatedAt time.Time `json:"createdAt,omitzero"`
}

// PodName is the name of the restore's only pod.
func (r Record) PodName() string { return r.Name + "-0" }

// Name returns a valid name for all objects of a restore, which depends only on its arguments.
func Name(id archive.ID, request ...string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", append(request, id.Path())))
	return fmt.Sprintf("restore-%.32s-%x", strings.ReplaceAll(id.Dataset, ".", "-"), sum[:4])
}

// Plan has everything from which a restore's objects are rendered.
type Plan struct {
	Namespace, Name string
	Original        *Original
	Job             restorejob.Job
	// StoreNetworks are the CIDRs in which a store with a host name lies. They may be unknown.
	StoreNetworks []string
	// Claim is nil for an emptyDir.
	Claim *Claim
	// Query is the subcommand of `tripod-guard restore` with its flags, if the pod only reads the archive.
	Query []string
	// Check is set if the pod runs a command against the database.
	Check *Check
}

// Claim describes the restore's new PersistentVolumeClaim.
type Claim struct {
	// StorageClass is empty for the cluster's default.
	StorageClass string
	Size         resource.Quantity
}

// Check is a command that verifies a restored database.
type Check struct {
	Spec v1alpha1.BackupCheck
	// Environment is the data of the Secret that the spec names, and PullSecrets are the pull Secrets that it names.
	Environment map[string][]byte
	PullSecrets []corev1.Secret
	// Timeout ends the pod even if the hub is gone.
	Timeout time.Duration
}

// Record returns the record of a restore that has not been created.
func (p *Plan) Record() Record {
	r := Record{Namespace: p.Namespace, Name: p.Name, Purpose: PurposeDatabase, Archive: p.Job.Archive, Driver: p.Original.driver, Port: p.Original.port,
		Store: p.Job.Store.Name, Target: p.Job.Target, AsOf: p.Job.AsOf}
	if p.Query != nil {
		r.Purpose = PurposeQuery
	} else if p.Check != nil {
		r.Purpose = PurposeCheck
	}
	return r
}

// meta has none of the original's labels, so that no Service, budget or controller of production selects the object.
func (r Record) meta(suffix string) metav1.ObjectMeta {
	labels := map[string]string{LabelName: r.Name, v1alpha1.LabelLocal: "true", "velero.io/exclude-from-backup": "true"}
	if r.UID != "" {
		labels[LabelOwner] = string(r.UID)
	}
	return metav1.ObjectMeta{Namespace: r.Namespace, Name: r.Name + suffix, Labels: labels}
}

func (r Record) selector() map[string]string { return map[string]string{LabelOwner: string(r.UID)} }

// owns also compares the name, because a user may have copied an object with its labels.
func (r Record) owns(object client.Object) bool {
	return object.GetLabels()[LabelOwner] == string(r.UID) && (object.GetName() == r.Name || strings.HasPrefix(object.GetName(), r.Name+"-"))
}

func (r Record) configMap() *corev1.ConfigMap {
	text, _ := json.Marshal(r) // Its times are from parsers.
	return &corev1.ConfigMap{ObjectMeta: r.meta(""), Immutable: new(true), Data: map[string]string{recordKey: string(text)}}
}

func parseRecord(object *corev1.ConfigMap) (r Record, ok bool) {
	ok = object.Labels[LabelName] == object.Name && json.Unmarshal([]byte(object.Data[recordKey]), &r) == nil
	r.Namespace, r.Name, r.UID, r.CreatedAt = object.Namespace, object.Name, object.UID, object.CreationTimestamp.Time
	return r, ok
}

// workload returns an empty object of the kind that runs the restore's pod.
func (r Record) workload() client.Object {
	if r.Purpose == PurposeDatabase {
		return &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: r.Namespace, Name: r.Name}}
	}
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: r.Namespace, Name: r.PodName()}}
}

// objects returns the restore's objects in the order of their creation. The workload is last, so the pod never runs without its policies.
func (p *Plan) objects(r Record) []client.Object {
	secret := func(suffix string, kind corev1.SecretType, data map[string][]byte) client.Object {
		return &corev1.Secret{ObjectMeta: r.meta(suffix), Type: kind, Data: data}
	}
	job, _ := json.Marshal(p.Job) // Its times are from parsers.
	objects := []client.Object{p.isolationPolicy(r), p.downloadPolicy(r), secret(downloadSuffix, "", map[string][]byte{jobKey: job})}
	for i, pull := range p.pullSecrets() {
		objects = append(objects, secret(pullSuffix(i), pull.Type, pull.Data))
	}
	if p.Claim != nil {
		objects = append(objects, p.claim(r))
	}
	if r.Purpose != PurposeQuery {
		objects = append(objects, secret("", "", p.Original.credentials))
	}
	if p.Check != nil {
		objects = append(objects, secret(checkSuffix, "", p.Check.Environment))
	}
	pod := p.pod(r)
	if r.Purpose != PurposeDatabase {
		return append(objects, pod)
	}
	return append(objects,
		&corev1.Service{ObjectMeta: r.meta(""), Spec: corev1.ServiceSpec{Selector: r.selector(),
			Ports: []corev1.ServicePort{{Name: "database", Port: r.Port}, {Name: "transfer", Port: v1alpha1.RestoreTransferPort}}}},
		&appsv1.StatefulSet{ObjectMeta: r.meta(""), Spec: appsv1.StatefulSetSpec{ServiceName: r.Name, Selector: &metav1.LabelSelector{MatchLabels: r.selector()},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: pod.Labels}, Spec: pod.Spec}}})
}

func pullSuffix(i int) string { return fmt.Sprint("-pull-", i) }

func (p *Plan) pullSecrets() []corev1.Secret {
	if p.Check != nil {
		return slices.Concat(p.Original.pullSecrets, p.Check.PullSecrets)
	}
	return p.Original.pullSecrets
}

func (p *Plan) claim(r Record) *corev1.PersistentVolumeClaim {
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: r.meta(""), Spec: corev1.PersistentVolumeClaimSpec{
		AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: p.Claim.Size}}}}
	if p.Claim.StorageClass != "" {
		claim.Spec.StorageClassName = &p.Claim.StorageClass
	}
	return claim
}
