package gateway

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// ApplicationState is what committed state says of one application, at one revision.
// Objects are shared and must not be changed.
type ApplicationState struct {
	Application *v1alpha1.Application
	// Datasets and Services are those of its spec that exist, in the spec's order.
	Datasets []*v1alpha1.Dataset
	Services []*v1alpha1.GlobalService
	// Serials number Cluster objects, so that no two that ever were in this hub,
	// of one name or of two, have the same. All members give the same numbers.
	Serials map[string]uint64
}

// Applications knows where applications are. Implementations are safe for
// concurrent use.
type Applications interface {
	// ApplicationState returns committed state that is not older than the call when
	// strict, and not older than a bound of the implementation otherwise. The
	// error wraps ErrNoSuchApplication when there is none; any other means that
	// this member cannot know now.
	ApplicationState(ctx context.Context, namespace, name string, strict bool) (ApplicationState, error)
}

// ErrNoSuchApplication is Applications' answer for a name that is not taken.
var ErrNoSuchApplication = errors.New("there is no such application")

// location is where the requests to an application go.
type location struct {
	cluster string
	// serial numbers the Cluster.
	serial uint64
	// unsettled says why writes are refused for now, unwritable why they always
	// are. Empty when they are not.
	unsettled, unwritable string
}

// locate finds the active cluster of an application. With datasets it is the
// primary of the first one, also while that is only coming: what is read is
// then the side that will go on. Writes wait until the roles of all datasets
// rest in that one cluster. Without datasets it is where its services lead.
func locate(s ApplicationState) (location, error) {
	at, err := locateByDatasets(s)
	if len(s.Application.DatasetNames()) == 0 {
		at, err = locateByServices(s)
	}
	if err != nil {
		return location{}, err
	}
	serial, known := s.Serials[at.cluster]
	if !known {
		return location{}, fmt.Errorf("the request cannot be routed, because the application's cluster %q is not registered with the hub any more. "+
			"Re-create that Cluster object",
			at.cluster)
	}
	at.serial = serial
	return at, nil
}

func locateByDatasets(s ApplicationState) (location, error) {
	var at location
	var reasons []string
	for i, name := range s.Application.DatasetNames() {
		found := slices.IndexFunc(s.Datasets, func(d *v1alpha1.Dataset) bool { return d.Name == name })
		if found < 0 {
			return location{}, fmt.Errorf("the request cannot be routed, because the application's dataset %q does not exist. "+
				"Create it or remove it from spec.datasets", name)
		}
		status := s.Datasets[found].Status
		if status.Primary == "" {
			return location{}, fmt.Errorf("the request cannot be routed, because the application's dataset %q has no primary yet. Check `tripodctl apps`", name)
		}
		if i == 0 {
			at.cluster = status.Primary
		}
		switch {
		case status.Phase == v1alpha1.DatasetClosing:
			reasons = append(reasons, fmt.Sprintf("dataset %s is being switched over from cluster %s", name, status.Primary))
		case status.Phase == v1alpha1.DatasetFencing:
			reasons = append(reasons, fmt.Sprintf("the old primary of dataset %s is being fenced in cluster %s before cluster %s takes over",
				name, status.PreviousPrimary, status.Primary))
		case status.Phase == v1alpha1.DatasetPromoting:
			reasons = append(reasons, fmt.Sprintf("the replica of dataset %s is being promoted in cluster %s", name, status.Primary))
		case status.Primary != at.cluster:
			reasons = append(reasons, fmt.Sprintf("the primary of dataset %s is still in cluster %s, while the application is in cluster %s",
				name, status.Primary, at.cluster))
		}
	}
	at.unsettled = strings.Join(reasons, "; ")
	return at, nil
}

func locateByServices(s ApplicationState) (location, error) {
	var active []string
	for _, service := range s.Services {
		for _, cluster := range service.Status.Active {
			if !slices.Contains(active, cluster) {
				active = append(active, cluster)
			}
		}
	}
	if len(active) == 0 {
		return location{}, errors.New("the application is not active in any cluster yet (it has no dataset, and no GlobalService routes its traffic). " +
			"Use a cluster's context instead")
	}
	at := location{cluster: active[0]}
	if len(active) > 1 {
		at.unwritable = fmt.Sprintf(
			"the application is active in several clusters at once (%s). Apply its manifests to the hub, or write to one cluster at /clusters/NAME",
			strings.Join(active, ", "))
	}
	return at, nil
}
