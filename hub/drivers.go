package hub

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/validation/field"

	"tripod.dev/tripod/failover/driver/builtin"
	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/internal/verification"
)

// releasedDriver has always been built in. The names of the others were free for drivers beside
// the agents, and stay so.
const releasedDriver = "postgresql"

// datasetDrivers are the drivers that a dataset may name: the built-in ones, and those
// that the configuration says run beside the agents.
func (c Config) datasetDrivers() []string {
	return append(builtin.Drivers().Names(), c.Drivers...)
}

// checkDataset asks a built-in driver about a dataset. One that the configuration names is asked
// nothing, also when a later release has a driver of that name built in.
func (c Config) checkDataset(d *v1alpha1.Dataset) field.ErrorList {
	if slices.Contains(c.Drivers, d.Spec.Driver) {
		return nil
	}
	return append(builtin.Drivers().Check(d), verification.Validate(d)...)
}

// driverTraits are those of the built-in drivers whose names no driver beside the agents has.
func (c Config) driverTraits() map[string]traits.Set {
	all := map[string]traits.Set{}
	for _, e := range builtin.Drivers() {
		if !slices.Contains(c.Drivers, e.Name) {
			all[e.Name] = e.Traits
		}
	}
	return all
}

// validateDrivers names the first driver that cannot be one.
func (c Config) validateDrivers() error {
	for i, name := range c.Drivers {
		switch {
		case name == releasedDriver:
			return fmt.Errorf("drivers[%d] is %q, which is built in. List only external drivers", i, name)
		case !memberName.MatchString(name):
			return fmt.Errorf("drivers[%d] is %q, which is not a valid driver name; use lower-case letters, digits and '-', as in the agents' --drivers flag",
				i, name)
		case slices.Contains(c.Drivers[:i], name):
			return fmt.Errorf("drivers[%d] (%s) is listed twice. Remove the duplicate", i, name)
		}
	}
	return nil
}
