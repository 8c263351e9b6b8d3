package hook

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/failover/driver"
	driverv1 "tripod.dev/tripod/proto/driver/v1"
)

//go:embed singleton.sh
var singletonScript string

var unitName = regexp.MustCompile(`^[A-Za-z0-9_][-A-Za-z0-9_.@]*$`)

// Systemd declares the built-in hook that runs a systemd unit on at most one host. docs/singletons.md describes the hosts' set-up.
type Systemd struct {
	// Dataset is the name of the only Dataset that may use the hook.
	Dataset string `json:"dataset"`
	// Unit is the unit's name.
	Unit string `json:"unit"`
	// User and KeyFile are the SSH account and its private key. The key is read for each connection.
	User    string `json:"user"`
	KeyFile string `json:"keyFile"`
	// Hosts maps each cluster of the Dataset to the host in its data center.
	Hosts map[string]SSHHost `json:"hosts"`
}

func (s *Systemd) validate(namespaces []string) error {
	switch {
	case len(namespaces) != 1 || namespaces[0] == "*" || s.Dataset == "":
		return errors.New("a systemd hook serves one Dataset, so set systemd.dataset, and list only its namespace")
	case !unitName.MatchString(s.Unit):
		return fmt.Errorf("systemd.unit %q is not the name of a unit", s.Unit)
	case s.User == "" || s.KeyFile == "" || len(s.Hosts) < 2:
		return errors.New("set systemd.user and systemd.keyFile, and list the host of every cluster in systemd.hosts")
	}
	for cluster, host := range s.Hosts {
		if _, err := host.parse(); err != nil {
			return fmt.Errorf("systemd.hosts.%s: %w", cluster, err)
		}
	}
	return nil
}

// singleton is the hook of a Systemd declaration. The unit has no data, so every host is always up to date.
type singleton struct {
	*Systemd
	name  string
	hosts map[string]*sshConnection
}

func newSingleton(name string, s *Systemd) *singleton {
	hook := &singleton{Systemd: s, name: name, hosts: map[string]*sshConnection{}}
	for cluster, host := range s.Hosts {
		hook.hosts[cluster] = &sshConnection{host: host, user: s.User, keyFile: s.KeyFile}
	}
	return hook
}

// call is the hook's carrier.
func (s *singleton) call(ctx context.Context, method string, body []byte) ([]byte, error) {
	call := &driverv1.Call{}
	var request proto.Message = call // An ObserveRequest has the Call's field dataset.
	if method == "Resync" {
		request = &driverv1.ResyncRequest{}
	}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(body, request); err != nil {
		return nil, err
	}
	if resync, ok := request.(*driverv1.ResyncRequest); ok {
		call = resync.GetCall()
	}
	response, err := s.answer(ctx, method, call)
	if err != nil {
		return nil, err
	}
	return protojson.Marshal(response)
}

func (s *singleton) answer(ctx context.Context, method string, call *driverv1.Call) (proto.Message, error) {
	if method == "Identity" {
		return &driverv1.IdentityResponse{Name: s.name, Version: "1", Protocol: 1}, nil
	}
	cluster := call.GetDataset().GetCluster()
	if call.GetDataset().GetName() != s.Dataset || s.hosts[cluster] == nil {
		return nil, status.Errorf(codes.FailedPrecondition, "hook %s is declared only for Dataset %s in the clusters %v", s.name, s.Dataset, s.clustersExcept(""))
	}
	switch method {
	case "Observe", "SetSyncSet":
		return s.run(ctx, cluster, "observe", call)
	case "Promote":
		if err := s.stopOthers(ctx, cluster, call); err != nil {
			return nil, err
		}
		return s.run(ctx, cluster, "start", call)
	case "Demote":
		return s.run(ctx, cluster, "close", call)
	case "Fence":
		return s.run(ctx, cluster, "fence", call)
	case "Resync":
		o, err := s.run(ctx, cluster, "follow", call)
		return &driverv1.ResyncResponse{Observation: o, Method: "Attach"}, err
	case "Probe":
		o, err := s.run(ctx, cluster, "observe", call)
		runs := o.GetRole() == driverv1.Role_ROLE_PRIMARY
		return &driverv1.ProbeResponse{Writable: runs, Listening: runs, Message: o.GetMessage()}, err
	}
	return nil, status.Errorf(codes.Unimplemented, "hook %s does not implement %s", s.name, method)
}

func (s *singleton) clustersExcept(own string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.Hosts)), func(cluster string) bool { return cluster == own })
}

// stopOthers stops the unit on every other host that this agent can reach. The hub has proven that already, but an
// attestation about a lost cluster may have overlooked its host.
func (s *singleton) stopOthers(ctx context.Context, own string, call *driverv1.Call) error {
	others := s.clustersExcept(own)
	errs := make([]error, len(others))
	var stopping sync.WaitGroup
	for i, cluster := range others {
		stopping.Go(func() {
			if _, err := s.run(ctx, cluster, "yield", call); !errors.Is(err, errUnreachable) {
				errs[i] = err
			}
		})
	}
	stopping.Wait()
	return cmp.Or(errs...)
}

// run executes an action of the script on a cluster's host, and returns the resulting state.
func (s *singleton) run(ctx context.Context, cluster, action string, call *driverv1.Call) (*driverv1.Observation, error) {
	command := fmt.Sprintf("sh -s %s %s %d %d %d", action, s.Unit, call.GetIncarnation(), call.GetEpoch(), call.GetRevision())
	output, err := s.hosts[cluster].run(ctx, command, singletonScript)
	if err != nil {
		return nil, err
	}
	var mode, active, condition string
	o := &driverv1.Observation{Role: driverv1.Role_ROLE_NONE, Position: "0", PositionBytes: 1, Copy: string(driver.CopyWhole)}
	if _, err := fmt.Sscan(output, &mode, &o.Epoch, &o.HeldEpoch, &active, &condition); err != nil {
		return nil, fmt.Errorf("host %s returned the unexpected output %.200q", s.Hosts[cluster].Address, output)
	}
	switch o.State = mode; {
	case active != "inactive" && active != "failed":
		others := s.clustersExcept(cluster)
		o.Role, o.State, o.Epoch, o.Streaming, o.CaughtUp = driverv1.Role_ROLE_PRIMARY, string(driver.StateRunning), o.GetHeldEpoch(), others, others
	case mode == "Running":
		o.State, o.Message = string(driver.StateStopped), fmt.Sprintf("%s is %s on host %s", s.Unit, active, s.Hosts[cluster].Address)
	case mode == "Standby" && condition == "guarded":
		o.Role, o.State, o.LagBytes, o.LagSeconds = driverv1.Role_ROLE_REPLICA, string(driver.StateStreaming), new(int64(0)), new(int64(0))
	case mode == "Standby":
		o.Role, o.State = driverv1.Role_ROLE_REPLICA, string(driver.StateDetached)
	}
	if condition != "guarded" {
		o.Message = fmt.Sprintf("%s could start on host %s without a request. Add ConditionPathExists=/run/tripod-singleton/%[1]s to the unit",
			s.Unit, s.Hosts[cluster].Address)
	}
	return o, nil
}
