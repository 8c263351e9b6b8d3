package etcd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apimachinery/pkg/util/version"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/internal/etcd/mirror"
	"tripod.dev/tripod/failover/driver/traits"
)

// minVersion is the first version whose progress notifications Kubernetes also relies on. Earlier ones can overtake events.
var minVersion = version.MustParseGeneric("3.5.13")

// errKeyVersions applies to every replica, because etcd's API cannot set the version or the create revision of a key.
var errKeyVersions = errors.New("etcd cannot mirror key versions or the order of lock waiters. After a promotion, a transaction that compares an old " +
	"version can overwrite a newer value. Make clients compare mod_revision, and acquire their locks again. " +
	"A lease that also has keys outside the prefix is not revoked, so its holder does not notice a switchover")

// serverStatus does not wait for a connection, so its error names the cause, such as an untrusted certificate.
func serverStatus(ctx context.Context, client *clientv3.Client) (*pb.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return pb.NewMaintenanceClient(client.ActiveConnection()).Status(ctx, &pb.StatusRequest{})
}

func checkVersion(ctx context.Context, client *clientv3.Client) error {
	status, err := serverStatus(ctx, client)
	if err != nil {
		return err
	}
	if v, err := version.ParseGeneric(status.Version); err != nil || v.LessThan(minVersion) {
		return fmt.Errorf("its version is %s. Upgrade it to %s or later", status.Version, minVersion)
	}
	return nil
}

func checkSpace(status *pb.StatusResponse) error {
	switch {
	case len(status.Errors) > 0:
		return errors.New("etcd reports: " + strings.Join(status.Errors, "; "))
	case !mirror.FitsQuota(status, status.DbSize):
		return fmt.Errorf("etcd uses more than %d%% of its quota. Set --auto-compaction-retention, and run etcdctl defrag", mirror.MaxQuotaPercent)
	}
	return nil
}

// checkNestedTransactions fails for the versions of etcd that do not authorize the operations in nested transactions.
func checkNestedTransactions(running string) error {
	v, err := version.ParseGeneric(running)
	if err != nil {
		return err
	}
	for _, fixed := range []*version.Version{version.MustParseGeneric("3.5.28"), version.MustParseGeneric("3.6.9")} {
		if v.Minor() == fixed.Minor() && v.LessThan(fixed) {
			return fmt.Errorf("etcd %s cannot fence clients that use nested transactions (CVE-2026-33343). Upgrade it to %s or later", running, fixed)
		}
	}
	return nil
}

// preflight returns the driver's checks of one store.
func (m member) preflight(ctx context.Context, state mirror.State) (checks []driver.Check) {
	add := func(c driver.Check, problem error) {
		if problem != nil {
			c.Problem = problem.Error()
		}
		checks = append(checks, c)
	}
	if !hostsLiveCluster(state) {
		add(driver.Check{Name: traits.WritePermissionsCheck}, m.gate.verify(ctx, state.Phase == mirror.PhasePrimary))
		add(driver.Check{Name: traits.ReplicaWritesCheck, Advisory: true}, m.CheckForeignWrites(ctx))
	}
	status, err := serverStatus(ctx, m.Client)
	if err == nil {
		err = checkSpace(status)
	}
	add(driver.Check{Name: "StoreSpace", Advisory: true}, err)
	if status != nil && !m.Scope.Kubernetes { // an API server uses no nested transactions
		add(driver.Check{Name: traits.StoreVersionCheck, Advisory: true}, checkNestedTransactions(status.Version))
	}
	if state.Phase == mirror.PhaseReplica && !m.Scope.Kubernetes {
		add(driver.Check{Name: "Revisions", Advisory: true}, m.CheckRevisions(ctx, state))
		add(driver.Check{Name: "KeyVersions", Advisory: true}, errKeyVersions)
	}
	return checks
}
