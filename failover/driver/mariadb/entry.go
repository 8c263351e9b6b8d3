package mariadb

import (
	"k8s.io/apimachinery/pkg/util/validation/field"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/mariadb/server"
	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Entry is the driver's line in failover/driver/builtin.
func Entry() catalog.Entry {
	return catalog.Entry{
		Name:   server.Name,
		New:    func(a catalog.Agent) (driver.Driver, error) { return New(a.Guards, a.Secrets), nil },
		Check:  check,
		Traits: traits.Set{SingleStandby: true},
		Guard:  &catalog.Guard{SecretKeys: []string{"database", "replication-password"}, Options: optionsOfEveryGuard},
	}
}

func check(d *v1alpha1.Dataset) field.ErrorList {
	errs := catalog.EachParameter(d, func(name, value string) error {
		if name == "statefulSet" || name == "credentialsSecret" {
			return nil
		}
		return server.CheckOption(name, value)
	})
	synchronous := 0
	for i, m := range d.Spec.Members {
		if m.Link == v1alpha1.LinkAsynchronous || d.Spec.Protection == v1alpha1.Asynchronous {
			continue
		}
		if synchronous++; synchronous > 2 {
			errs = append(errs, field.Invalid(field.NewPath("spec", "members").Index(i).Child("link"), m.Link,
				"MariaDB supports only one synchronous standby: set link to Asynchronous on all but two entries of spec.members"))
		}
	}
	return errs
}
