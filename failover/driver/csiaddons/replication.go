package csiaddons

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

const (
	annotationMemory = "tripod.dev/memory"
	// annotationDiverged is how a storage operator may tell the size of a split brain;
	// csi-addons' status has no field for it.
	annotationDiverged = "tripod.dev/diverged-bytes"
	// labelDataset marks a dataset's claims, which a group selects by it, and what is kept aside.
	labelDataset = "tripod.dev/dataset"
)

// Values of spec.replicationState.
const (
	statePrimary   = "primary"
	stateSecondary = "secondary"
	// stateResync overwrites the copy with the primary's, whatever it holds.
	stateResync = "resync"
)

// replication is a VolumeReplication or a VolumeGroupReplication as it was read. The two
// agree in all of this.
type replication struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		State      string `json:"replicationState"`
		AutoResync bool   `json:"autoResync"`
		DataSource named  `json:"dataSource"`
	} `json:"spec"`
	Status struct {
		State              string             `json:"state"`
		Message            string             `json:"message"`
		ObservedGeneration int64              `json:"observedGeneration"`
		Conditions         []metav1.Condition `json:"conditions"`
		LastSyncTime       metav1.Time        `json:"lastSyncTime"`
		Claims             []named            `json:"persistentVolumeClaimsRefList"`
	} `json:"status"`

	memory memory
}

type named struct {
	Name string `json:"name"`
}

func decode(object *unstructured.Unstructured) (*replication, error) {
	r := &replication{}
	text, err := json.Marshal(object.Object)
	if err == nil {
		err = json.Unmarshal(text, r)
	}
	if remembered := r.Annotations[annotationMemory]; err == nil && remembered != "" {
		err = json.Unmarshal([]byte(remembered), &r.memory)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read %s %s with its annotation %s: %w", object.GetKind(), object.GetName(), annotationMemory, err)
	}
	return r, nil
}

// is is true when the storage has carried out the spec of now, which asks for that state.
func (r *replication) is(state string) bool {
	asked := r.Spec.State
	if asked == stateResync {
		asked = stateSecondary
	}
	completed := meta.FindStatusCondition(r.Status.Conditions, "Completed")
	return asked == state && strings.EqualFold(r.Status.State, state) && r.Status.ObservedGeneration == r.Generation &&
		completed != nil && completed.Status == metav1.ConditionTrue && (completed.Reason == "Promoted") == (state == statePrimary)
}

// inStep is the storage's word that a secondary holds nothing that the other side lacks.
func (r *replication) inStep() bool {
	return r.is(stateSecondary) && meta.IsStatusConditionFalse(r.Status.Conditions, "Degraded") && !r.copying()
}

func (r *replication) copying() bool {
	return r.is(stateSecondary) && meta.IsStatusConditionTrue(r.Status.Conditions, "Resyncing")
}

// sending is false when the storage says that a primary's changes do not reach the other side.
func (r *replication) sending() bool {
	return !meta.IsStatusConditionTrue(r.Status.Conditions, "Degraded") && !meta.IsStatusConditionFalse(r.Status.Conditions, "Replicating")
}

// lastSync is the instant up to which the other side has this primary's writes; zero if the
// storage names none since the promotion. The storage tells whole seconds.
func (r *replication) lastSync() time.Time {
	if r.Status.LastSyncTime.Time.Before(r.memory.Promoted.Truncate(time.Second)) {
		return time.Time{}
	}
	return r.Status.LastSyncTime.Time
}

// claims are those that the storage mirrors by this object, sorted.
func (r *replication) claims() []string {
	if r.Spec.DataSource.Name != "" {
		return []string{r.Spec.DataSource.Name}
	}
	var names []string
	for _, claim := range r.Status.Claims {
		names = append(names, claim.Name)
	}
	slices.Sort(names)
	return names
}

// divergedBytes is 0 where the storage does not tell.
func (r *replication) divergedBytes() int64 {
	bytes, _ := strconv.ParseInt(r.Annotations[annotationDiverged], 10, 64)
	return max(0, bytes)
}

// says is the storage's own word, for people.
func (r *replication) says() string {
	if r.Status.ObservedGeneration != r.Generation {
		return fmt.Sprintf("the csi-addons controller has not processed the latest change to %s %s yet", r.Kind, r.Name)
	}
	return fmt.Sprintf("%s %s is %s and reports %q", r.Kind, r.Name, cmp.Or(r.Status.State, "Unknown"), r.Status.Message)
}
