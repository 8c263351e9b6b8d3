// Package cloudnativepg is the dataset driver for the distributed topology of CloudNativePG. See DESIGN.md and docs/cloudnativepg.md.
package cloudnativepg

import (
	"errors"

	"k8s.io/apimachinery/pkg/util/validation/field"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/claims"
	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cnpg"
)

// Entry is the driver's line in failover/driver/builtin.
func Entry() catalog.Entry {
	return catalog.Entry{Name: cnpg.Driver, Check: check, Traits: traits.Set{NeverGuarded: true, StreamsLog: true},
		New: func(agent catalog.Agent) (driver.Driver, error) {
			if len(agent.Settings) > 0 {
				return nil, errors.New("driver cloudnativepg has no settings; remove them from --driver-settings")
			}
			api, err := claims.Connect(agent.RESTConfig)
			return &Driver{api: api, agentNamespace: agent.Namespace, sources: newSourceCache()}, err
		}}
}

func check(d *v1alpha1.Dataset) field.ErrorList {
	errs := catalog.EachParameter(d, func(_, _ string) error {
		return errors.New("driver cloudnativepg has no parameters; configure the Cluster that has the Dataset's name instead")
	})
	if d.Spec.Protection != v1alpha1.Asynchronous {
		errs = append(errs, field.Invalid(field.NewPath("spec", "protection"), d.Spec.Protection,
			"the primary does not wait for a replica cluster, so the protection must be Asynchronous"))
	}
	return errs
}
