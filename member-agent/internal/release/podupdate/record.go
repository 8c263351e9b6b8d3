package podupdate

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/ownership"
	"tripod.dev/tripod/member-agent/internal/release/podupdate/plan"
)

const recordKey = ownership.PodUpdateKey

var recordLabels = labels.Set{"app.kubernetes.io/name": "tripod-agent", "app.kubernetes.io/component": ownership.PodUpdateComponent}

// record is written before an update's first change, and deleted after its last. Its JSON form is persisted, and
// `tripodctl remove agent` reads it.
type record struct {
	Key     Key       `json:"key"`
	UID     types.UID `json:"uid"`
	Desired desired   `json:"desired"`
	// DependenciesReady means that the objects that the pods of Desired use exist.
	DependenciesReady bool `json:"dependenciesReady"`
	// Base, Candidate and Share are from the last desired state that the API server has accepted in a dry run.
	Base      template                   `json:"base"`
	Candidate template                   `json:"candidate"`
	Share     v1alpha1.CandidateRevision `json:"share"`

	// Held means that the workload's own rollouts may be suspended. InPlace does not change meanwhile.
	Held    bool `json:"held"`
	InPlace bool `json:"inPlace"`
	// Strategy is the workload's update strategy, unless a manifest has set it.
	Strategy any `json:"strategy,omitempty"`
	// LabelsPending means that the EndpointSlice controller may not have seen the pods' serving labels yet.
	LabelsPending bool `json:"labelsPending"`
	// Prepared means that the workload is held, and that its Services select only serving pods.
	Prepared bool       `json:"prepared"`
	State    plan.State `json:"state"`
	// Withdrawal is set while the hub does not place the workload, or the namespace has opted out.
	Withdrawal *withdrawal `json:"withdrawal,omitempty"`
	// Retirement is set while the pods are drained because the hub will delete the workload.
	Retirement *retirement `json:"retirement,omitempty"`
}

// recordStore keeps one record in a Secret, because a manifest may contain credentials.
type recordStore struct {
	secrets typedcorev1.SecretInterface
	// stored is nil if the Secret does not exist.
	stored *corev1.Secret
	// uncertain is set after a failed write, which may have happened or may have lost to another agent pod.
	uncertain bool
}

func recordName(key Key) string { return "tripod-pod-update-" + digest(key) }

func decodeRecord(secret *corev1.Secret) (r record, _ error) {
	if json.Unmarshal(secret.Data[recordKey], &r) != nil || r.Desired.Manifest == nil || secret.Name != recordName(r.Key) {
		return r, fmt.Errorf("the agent cannot decode the pod update in Secret %s/%s. Restore or delete that Secret", secret.Namespace, secret.Name)
	}
	return r, nil
}

// refresh replaces r with the stored record after a failed write. It leaves r alone if none was ever stored.
func (s *recordStore) refresh(ctx context.Context, r *record) error {
	if !s.uncertain {
		return nil
	}
	secret, err := s.secrets.Get(ctx, recordName(r.Key), metav1.GetOptions{})
	if err != nil {
		s.stored, s.uncertain = nil, client.IgnoreNotFound(err) != nil
		return client.IgnoreNotFound(err)
	}
	stored, err := decodeRecord(secret)
	if err == nil {
		*r, s.stored, s.uncertain = stored, secret, false
	}
	return err
}

func (s *recordStore) save(ctx context.Context, r *record) error {
	data, err := json.Marshal(r)
	if err != nil || s.stored != nil && bytes.Equal(s.stored.Data[recordKey], data) {
		return err
	}
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: recordName(r.Key), Labels: recordLabels}, Data: map[string][]byte{recordKey: data}}
	if s.stored == nil {
		secret, err = s.secrets.Create(ctx, secret, metav1.CreateOptions{})
	} else {
		secret.ResourceVersion = s.stored.ResourceVersion
		secret, err = s.secrets.Update(ctx, secret, metav1.UpdateOptions{})
	}
	if s.uncertain = err != nil; s.uncertain {
		return fmt.Errorf("cannot store the pod update in Secret %s: %w", recordName(r.Key), err)
	}
	s.stored = secret
	return nil
}

func (s *recordStore) delete(ctx context.Context) error {
	if s.stored == nil {
		return nil
	}
	return client.IgnoreNotFound(s.secrets.Delete(ctx, s.stored.Name, metav1.DeleteOptions{}))
}
