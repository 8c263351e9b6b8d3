// Package catalog says what hub, agent, guard and drills must know of a driver that is built
// in. The list itself is failover/driver/builtin.
package catalog

import (
	"context"
	"log/slog"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/guardclient"
	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Entry is one driver.
type Entry struct {
	// Name is the driver's in Dataset.spec.driver.
	Name string
	// New is called once in every agent, at its start, whether or not a dataset names the
	// driver. It connects to nothing, and fails only for settings that cannot work.
	New func(Agent) (driver.Driver, error)
	// Check finds what the driver could not carry out in a Dataset that the hub is asked to
	// store. It is pure, and may be nil.
	Check func(*v1alpha1.Dataset) field.ErrorList
	// Traits tell the engine how the driver's datasets differ from copies that follow a log.
	Traits traits.Set
	// Guard is nil unless tripod-guard runs the driver's database. The guard's side is
	// Kind() of the package failover/guard/NAME.
	Guard *Guard
	// StorageFencing is true if the driver's Datasets may set spec.fencing to Storage.
	StorageFencing bool
}

// Guard is what the pod of a drill needs for a database under tripod-guard.
type Guard struct {
	// SecretKeys are the keys of the credentials Secret that a copy of a standby takes.
	SecretKeys []string
	// Options picks the database's settings from a member's parameters.
	Options func(parameters map[string]string) map[string]string
	// ClientOptions picks the settings that decide how clients connect. A drill's copy gets them in addition to Options
	// when it serves the application. It may be nil.
	ClientOptions func(parameters map[string]string) map[string]string
}

// Agent is what an agent gives to a driver.
type Agent struct {
	// Cluster is this cluster's name in the hub, and Namespace the agent's own.
	Cluster, Namespace string
	// RESTConfig reaches the cluster's API as the agent; nil where there is no cluster.
	RESTConfig *rest.Config
	Secrets    Secrets
	Guards     guardclient.Hosts
	// Settings are this driver's part of the agent's --driver-settings.
	Settings map[string]string
	Log      *slog.Logger
}

// Secrets reads a Secret of this cluster; its data are nil if it does not exist. It may answer
// from memory: a copy must be promotable while the API server does not answer.
type Secrets interface {
	Secret(ctx context.Context, namespace, name string) (map[string][]byte, error)
}

// List holds each name once.
type List []Entry

// Names are in the order of the list.
func (l List) Names() []string {
	names := make([]string, len(l))
	for i, e := range l {
		names[i] = e.Name
	}
	return names
}

// Find returns the zero Entry for a name that is not in the list.
func (l List) Find(name string) Entry {
	if i := slices.IndexFunc(l, func(e Entry) bool { return e.Name == name }); i >= 0 {
		return l[i]
	}
	return Entry{}
}

// Check asks the dataset's driver, if the list has it.
func (l List) Check(d *v1alpha1.Dataset) field.ErrorList {
	var errs field.ErrorList
	entry := l.Find(d.Spec.Driver)
	if entry.Name != "" && d.Spec.Fencing == v1alpha1.FencingStorage && !entry.StorageFencing {
		errs = append(errs, field.Invalid(field.NewPath("spec", "fencing"), d.Spec.Fencing,
			"driver "+entry.Name+" cannot block a cluster's storage access: remove the field, or use the driver shared-volume or hook"))
	}
	if d.Spec.TLS != nil && entry.Guard == nil {
		errs = append(errs, field.Forbidden(field.NewPath("spec", "tls"),
			"Tripod issues certificates only for databases that run under tripod-guard: remove the field"))
	}
	if entry.Check != nil {
		errs = append(errs, entry.Check(d)...)
	}
	return errs
}

// EachParameter shows check every parameter of every member, and gives each error its path.
func EachParameter(d *v1alpha1.Dataset, check func(name, value string) error) field.ErrorList {
	var errs field.ErrorList
	for i, m := range d.Spec.Members {
		for _, name := range slices.Sorted(maps.Keys(m.Parameters)) {
			if err := check(name, m.Parameters[name]); err != nil {
				path := field.NewPath("spec", "members").Index(i).Child("parameters").Key(name)
				errs = append(errs, field.Invalid(path, m.Parameters[name], err.Error()))
			}
		}
	}
	return errs
}
