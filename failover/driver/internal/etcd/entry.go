// Package etcd is the dataset driver that mirrors keys between independent etcd clusters. See DESIGN.md and docs/etcd.md.
package etcd

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation/field"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/internal/etcd/mirror"
	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Name is the driver's name in Dataset.spec.driver.
const Name = "etcd"

const (
	parameterPrefix   = "prefix"
	parameterRole     = "clientRole"
	parameterAdmins   = "adminUsers"
	parameterProfile  = "profile"
	parameterSecret   = "credentialsSecret"
	profileKubernetes = "kubernetes"
	maxParameterBytes = 256
)

var parameterNames = []string{parameterPrefix, parameterRole, parameterAdmins, parameterProfile, parameterSecret}

// Entry is the driver's line in failover/driver/builtin.
func Entry() catalog.Entry {
	return catalog.Entry{Name: Name, Check: check, Traits: traits.Set{NeverGuarded: true, CountsRevisions: true, StreamsLog: true},
		New: func(agent catalog.Agent) (driver.Driver, error) {
			if len(agent.Settings) > 0 {
				return nil, errors.New("driver etcd has no settings; remove them from --driver-settings")
			}
			return newDriver(agent), nil
		}}
}

func scopeOf(parameters map[string]string, agentNamespace string) mirror.Scope {
	if parameters[parameterProfile] == profileKubernetes {
		prefix := strings.TrimSuffix(cmp.Or(parameters[parameterPrefix], mirror.KubernetesPrefix), "/") + "/"
		return mirror.Scope{Prefix: prefix, Kubernetes: true, AgentNamespace: agentNamespace}
	}
	return mirror.Scope{Prefix: parameters[parameterPrefix]}
}

func check(d *v1alpha1.Dataset) field.ErrorList {
	spec := field.NewPath("spec")
	errs := catalog.EachParameter(d, checkParameter)
	if d.Spec.Protection != v1alpha1.Asynchronous {
		errs = append(errs, field.Invalid(spec.Child("protection"), d.Spec.Protection, "etcd does not wait for a mirror, so the protection must be Asynchronous"))
	}
	addresses := map[string]bool{}
	for i, m := range d.Spec.Members {
		member := spec.Child("members").Index(i)
		if !isHostPort(m.Address) || addresses[m.Address] {
			errs = append(errs, field.Invalid(member.Child("address"), m.Address, "each member needs the HOST:PORT of its own etcd cluster's client endpoint"))
		}
		addresses[m.Address] = true
		if m.Parameters[parameterRole] == "" {
			errs = append(errs, field.Required(member.Child("parameters").Key(parameterRole),
				"name the etcd role of the clients. Tripod lets that role write only on the primary"))
		}
		if scopeOf(m.Parameters, "") != scopeOf(d.Spec.Members[0].Parameters, "") {
			errs = append(errs, field.Invalid(member.Child("parameters"), m.Parameters, "every member needs the same prefix and profile"))
		}
	}
	return errs
}

func isHostPort(address string) bool {
	host, port, err := net.SplitHostPort(address)
	return err == nil && host != "" && port != "" && !strings.Contains(address, "/")
}

func checkParameter(name, value string) error {
	switch {
	case !slices.Contains(parameterNames, name):
		return fmt.Errorf("driver etcd has only the parameters %s", strings.Join(parameterNames, ", "))
	case len(value) > maxParameterBytes:
		return fmt.Errorf("the value must not be longer than %d bytes", maxParameterBytes)
	case name == parameterPrefix && strings.HasPrefix(value, mirror.ReservedPrefix):
		return fmt.Errorf("keys under %s are reserved; choose another prefix", mirror.ReservedPrefix)
	case name == parameterRole && value == rootRole:
		return errors.New("the permissions of the role root cannot be revoked; give the clients another role")
	case name == parameterProfile && value != profileKubernetes:
		return errors.New("the only profile is kubernetes; omit the parameter for other data")
	}
	return nil
}
