package pledging

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// PromisesConfigMap holds the epochs that this cluster has acknowledged. Whoever
// deletes it lets the cluster pledge for a role that was taken away.
const PromisesConfigMap = "tripod-agent-pledges"

const (
	entryEpochs = "epochs"
	entryOwners = "owners"
	entryTTL    = "ttlMillis"
)

// ClusterRecord is a Record in a ConfigMap of the agent's own cluster: what the
// API server has acknowledged is durable, and every replica reads the newest.
type ClusterRecord struct {
	Client    kubernetes.Interface
	Namespace string
}

// Promises implements Record.
func (r ClusterRecord) Promises(ctx context.Context) (Promises, error) {
	stored, err := r.Client.CoreV1().ConfigMaps(r.Namespace).Get(ctx, PromisesConfigMap, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return Promises{Epochs: map[string]int64{}}, nil
	}
	if err != nil {
		return Promises{}, fmt.Errorf("cannot read the agent's saved state for failsafe mode, which keeps primaries running during a hub outage: %w", err)
	}
	return parsePromises(stored)
}

// parsePromises refuses to guess: an agent that forgot would break its word.
func parsePromises(stored *corev1.ConfigMap) (Promises, error) {
	p := Promises{Epochs: map[string]int64{}}
	if text := stored.Data[entryEpochs]; text != "" {
		if err := json.Unmarshal([]byte(text), &p.Epochs); err != nil {
			return Promises{},
				fmt.Errorf("the ConfigMap %s/%s is damaged. Its key %q must be a JSON object of numbers (%w). Restore the ConfigMap",
					stored.Namespace, stored.Name, entryEpochs, err)
		}
	}
	if text := stored.Data[entryOwners]; text != "" {
		if err := json.Unmarshal([]byte(text), &p.Owners); err != nil {
			return Promises{}, fmt.Errorf("the ConfigMap %s/%s is damaged. Its key %q must be a JSON object of Dataset UIDs (%w). Remove that key",
				stored.Namespace, stored.Name, entryOwners, err)
		}
	}
	if text := stored.Data[entryTTL]; text != "" {
		millis, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return Promises{}, fmt.Errorf("the ConfigMap %s/%s is damaged. Its key %q must be a number, but is %q. Restore the ConfigMap",
				stored.Namespace, stored.Name, entryTTL, text)
		}
		p.TTL = time.Duration(millis) * time.Millisecond
	}
	return p, nil
}

func formatPromises(p Promises) (map[string]string, error) {
	epochs, epochsErr := json.Marshal(p.Epochs)
	owners, ownersErr := json.Marshal(p.Owners)
	data := map[string]string{entryEpochs: string(epochs), entryTTL: strconv.FormatInt(p.TTL.Milliseconds(), 10)}
	if len(p.Owners) > 0 {
		data[entryOwners] = string(owners)
	}
	return data, errors.Join(epochsErr, ownersErr)
}

// Keep implements Record.
func (r ClusterRecord) Keep(ctx context.Context, p Promises) (Promises, error) {
	maps := r.Client.CoreV1().ConfigMaps(r.Namespace)
	for {
		stored, err := maps.Get(ctx, PromisesConfigMap, metav1.GetOptions{})
		missing := apierrors.IsNotFound(err)
		if missing {
			stored, err = &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: r.Namespace, Name: PromisesConfigMap}}, nil
		}
		if err != nil {
			return Promises{}, fmt.Errorf("cannot read the agent's saved state for failsafe mode, which keeps primaries running during a hub outage: %w", err)
		}
		was, err := parsePromises(stored)
		if err != nil {
			return Promises{}, err
		}
		all, more := was.with(p)
		if !more {
			return all, nil
		}
		if stored.Data, err = formatPromises(all); err != nil {
			return Promises{}, err
		}
		if missing {
			_, err = maps.Create(ctx, stored, metav1.CreateOptions{})
		} else {
			_, err = maps.Update(ctx, stored, metav1.UpdateOptions{})
		}
		switch {
		case err == nil:
			return all, nil
		case apierrors.IsConflict(err), apierrors.IsAlreadyExists(err): // the other replica was first
		default:
			return Promises{}, fmt.Errorf("cannot save the agent's state for failsafe mode, which keeps primaries running during a hub outage: %w", err)
		}
	}
}

// with joins both; more is true when q adds anything to p.
func (p Promises) with(q Promises) (all Promises, more bool) {
	all = Promises{Epochs: map[string]int64{}, Owners: maps.Clone(p.Owners), TTL: max(p.TTL, q.TTL)}
	maps.Copy(all.Epochs, p.Epochs)
	more = q.TTL > p.TTL
	for dataset, epoch := range q.Epochs {
		owner := q.Owners[dataset]
		if all.Owners[dataset].replaces(owner) {
			continue
		}
		if all.assign(dataset, owner) {
			more = true
		}
		if epoch > all.Epochs[dataset] {
			all.Epochs[dataset], more = epoch, true
		}
	}
	return all, more
}

// assign records the owner of a name, and reports whether that is a change. A later owner begins without an epoch.
func (p *Promises) assign(dataset string, owner Owner) bool {
	switch known := p.Owners[dataset]; {
	case owner.replaces(known):
		p.Epochs[dataset] = 0
	case owner.UID == "" || known.UID != "":
		return false
	}
	if p.Owners == nil {
		p.Owners = map[string]Owner{}
	}
	p.Owners[dataset] = owner
	return true
}
