package effector

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/guardclient"
	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/pods"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	// maintainTicks is the interval, in ticks, between two maintenance rounds of one replica.
	maintainTicks = 5
	// maintainedPerTick bounds those rounds in a cluster with many datasets. Each round reads
	// Secrets, and a promotion must not queue behind these reads.
	maintainedPerTick = 5
	maintainTimeout   = 30 * time.Second
)

// maintainer maintains replicas between role changes. It does not take the operation lock.
type maintainer struct{ *Effector }

// maintenanceState is the maintainer's state for one replica. Only the running round uses it.
type maintenanceState struct {
	next, nextPreload time.Time
	secret            [sha256.Size]byte
	failure           string
}

func statefulSet(role *agentv1.RoleGrant) types.NamespacedName {
	return types.NamespacedName{Namespace: role.GetDataset().GetNamespace(), Name: v1alpha1.StatefulSetOf(role.GetDataset().GetName(), role.GetParameters())}
}

func credentialsSecret(role *agentv1.RoleGrant) string {
	return v1alpha1.CredentialsSecretOf(role.GetDataset().GetName(), role.GetParameters())
}

// due is true when next has passed, and then schedules the following round.
func (e maintainer) due(next *time.Time) bool {
	if time.Now().Before(*next) {
		return false
	}
	ticks := max(maintainTicks, len(e.grants.roles())/maintainedPerTick)
	*next = time.Now().Add(time.Duration(ticks)*e.cfg.Tick - e.cfg.Tick/2)
	return true
}

func (e maintainer) maintain(ctx context.Context, s *replica, d driver.Maintainer, role *agentv1.RoleGrant) {
	if !e.due(&s.maintenance.next) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maintainTimeout)
	defer cancel()
	var peers []string
	for _, p := range role.GetPeers() {
		peers = append(peers, p.GetCluster())
	}
	var err error
	if e.guarded(role) {
		err = e.maintainGuarded(ctx, s, d, role, peers)
	} else if p := e.grants.proof(s.key, time.Now()); p.GetRole() != nil {
		err = d.Maintain(ctx, e.call(p.GetRole(), p.GetIncarnation()), peers)
	}
	if err != nil && err.Error() != s.maintenance.failure {
		e.cfg.Log.Warn("periodic maintenance of a database replica failed", "dataset", s.key.String(), "error", err)
	}
	s.maintenance.failure = fmt.Sprint(err)
}

func (e maintainer) maintainGuarded(ctx context.Context, s *replica, d driver.Maintainer, role *agentv1.RoleGrant, peers []string) error {
	err := e.maintainPod(ctx, s, role)
	status, _, attached := e.guards.Host(s.key.namespace, s.key.name).Status()
	if attached && status.GetBusy() == "" && status.GetMode() != guardclient.Stopped && status.GetEpoch() == role.GetEpoch() {
		err = errors.Join(err, d.Maintain(ctx, e.call(role, status.GetIncarnation()), peers))
	}
	return err
}

// maintainPod immediately replaces an outdated pod that runs no database. That costs nothing, and the new
// template may fix the pod.
func (e maintainer) maintainPod(ctx context.Context, s *replica, role *agentv1.RoleGrant) error {
	pod, err := e.observePod(ctx, s, role)
	if err != nil || pod.UID == "" {
		return err
	}
	status, _, attached := e.guards.Host(s.key.namespace, s.key.name).Status()
	if idle := !attached && pod.Down != "" || attached && !status.GetFormed() && status.GetBusy() == ""; idle && pod.Outdated != "" {
		return e.cfg.Pods.Replace(ctx, statefulSet(role), pod.UID)
	}
	secret, err := e.cfg.Secrets.Secret(ctx, s.key.namespace, credentialsSecret(role))
	if digest := sha256.Sum256(fmt.Append(nil, secret)); err == nil && digest != s.maintenance.secret {
		s.maintenance.secret = digest
		return e.cfg.Pods.Remount(ctx, statefulSet(role))
	}
	return err
}

// observePod updates the archiver in the template, and stores the pod's state for the observations. The state is zero without a pod.
func (e maintainer) observePod(ctx context.Context, s *replica, role *agentv1.RoleGrant) (pods.State, error) {
	if e.cfg.Pods == nil {
		return pods.State{}, nil
	}
	pod, err := e.cfg.Pods.State(ctx, statefulSet(role))
	if err != nil && !apierrors.IsNotFound(err) {
		return pod, err
	}
	archiver, err := e.syncArchiver(ctx, s, pod)
	if err != nil && !apierrors.IsNotFound(err) { // The database's own maintenance continues.
		e.cfg.Log.Warn("cannot update the archiver of a database replica", "dataset", s.key.String(), "error", err)
	}
	if archiver.Unsettled { // One restart then covers both the user's change and the sidecar's.
		pod.Outdated = ""
	}
	s.pod.Store(&podState{State: pod, set: statefulSet(role), addressNode: e.addressNode(ctx, role), archiver: archiver})
	return pod, nil
}

// nodeFinder is an optional part of Pods.
type nodeFinder interface {
	NodeWithAddress(ctx context.Context, host string) string
}

// addressNode returns the node whose address the other replicas use for this one, or is empty.
func (e maintainer) addressNode(ctx context.Context, role *agentv1.RoleGrant) string {
	finder, ok := e.cfg.Pods.(nodeFinder)
	for _, peer := range role.GetPeers() {
		if host, _, err := net.SplitHostPort(peer.GetAddress()); ok && err == nil && peer.GetCluster() == e.cfg.Cluster {
			return finder.NodeWithAddress(ctx, host)
		}
	}
	return ""
}

// restart executes RESTART. The caller holds the operation lock.
func (e maintainer) restart(ctx context.Context, drv driver.Driver, role *agentv1.RoleGrant, c driver.Call) error {
	o := drv.Observe(ctx, c.Dataset)
	d, can := drv.(driver.Maintainer)
	if !can || o.Role == driver.RolePrimary || c.Primary == e.cfg.Cluster {
		return fmt.Errorf("dataset %s: this replica cannot be restarted, because it is not a standby that runs under tripod-guard: %w",
			c.Dataset.Key(), driver.ErrRefused)
	}
	switch pod, err := e.observePod(ctx, e.replica(keyOf(role.GetDataset())), role); {
	case err != nil:
		return err
	case pod.Outdated != "":
		return e.cfg.Pods.Replace(ctx, statefulSet(role), pod.UID)
	case o.Outdated != "":
		return d.Restart(ctx, c)
	}
	return nil
}

type podState struct {
	pods.State
	set         types.NamespacedName
	addressNode string
	archiver    pods.ArchiverState
}

// addTo completes a driver's observation. p may be nil.
func (p *podState) addTo(o *driver.Observation) {
	if p == nil || p.UID == "" {
		return
	}
	if o.Outdated = cmp.Or(p.Outdated, o.Outdated); !o.GuardKnown {
		o.Waits = p.Down
	}
	check := driver.Check{Name: "Rollout", Advisory: true}
	if p.Unordered {
		check.Problem = fmt.Sprintf(
			`a change of the StatefulSet's pod template would restart all replicas at once; to prevent that, run: kubectl -n %s patch `+
				`statefulset %s --type merge -p '{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}'`,
			p.set.Namespace, p.set.Name)
	}
	o.Checks = append(slices.Clip(o.Checks), check)
	if p.addressNode != "" && p.Node != "" && p.addressNode != p.Node {
		o.Checks = append(o.Checks, driver.Check{Name: "Address", Advisory: true, Problem: fmt.Sprintf("the replica runs on node %s, but its address "+
			"belongs to node %s, so the loss of either node cuts it off. Use a load balancer or a virtual IP in the Dataset's spec.members", p.Node, p.addressNode)})
	}
	if p.IsolatedNode != "" {
		o.Checks = append(o.Checks, driver.Check{Name: traits.NodeCheck, Advisory: true,
			Problem: fmt.Sprintf("the replica runs on node %s, which is isolated; see tripodctl isolations", p.IsolatedNode)})
	}
}
