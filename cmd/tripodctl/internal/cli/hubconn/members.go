package hubconn

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"tripod.dev/tripod/automation/hubclient"
	"tripod.dev/tripod/hub/api/endpoint"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// MembersExtension is the kubeconfig extension in which each server lists its hub's members. kubectl
// preserves extensions, and merged files keep them apart.
const MembersExtension = hubclient.MembersExtension

// Member is one member of the hub, as a kubeconfig names it.
type Member struct {
	Name string `json:"name"`
	// Server is HOST:PORT of its API.
	Server string `json:"server"`
}

func Addresses(members []Member) []string {
	var all []string
	for _, m := range members {
		all = append(all, m.Server)
	}
	return all
}

// MembersOf returns the members that a kubeconfig server lists, or nothing if the server is not a Tripod
// hub.
func MembersOf(cluster *clientcmdapi.Cluster) []Member {
	if cluster == nil {
		return nil
	}
	unknown, ok := cluster.Extensions[MembersExtension].(*runtime.Unknown)
	if !ok {
		return nil
	}
	var members []Member
	if json.Unmarshal(unknown.Raw, &members) != nil {
		return nil
	}
	return slices.DeleteFunc(members, func(m Member) bool { return m.Server == "" })
}

// RPCTimeout limits one call to the hub's gRPC API.
const RPCTimeout = 10 * time.Second

// GetStatus retries if the member dies during the call, which dials another member.
func GetStatus(ctx context.Context, admin hubv1.AdminClient) (*hubv1.StatusResponse, error) {
	var answer *hubv1.StatusResponse
	var err error
	for range 2 {
		answer, err = admin.Status(ctx, &hubv1.StatusRequest{}, grpc.WaitForReady(err != nil))
		if status.Code(err) != codes.Unavailable {
			break
		}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the hub's status: %w", PlainError(err))
	}
	return answer, nil
}

// memberStatuses returns the hub's members.
func (c *Connection) memberStatuses(ctx context.Context) ([]*hubv1.MemberStatus, error) {
	admin, done, err := c.Admin()
	if err != nil {
		return nil, err
	}
	defer done()
	ctx, cancel := context.WithTimeout(ctx, RPCTimeout)
	defer cancel()
	status, err := GetStatus(ctx, admin)
	if err != nil {
		return nil, err
	}
	return status.GetMembers(), nil
}

// Admin opens the hub's gRPC API at the first member that answers.
func (c *Connection) Admin() (hubv1.AdminClient, func(), error) {
	config, err := c.RESTConfig()
	if err != nil {
		return nil, nil, err
	}
	conn, err := c.dialRPC(config)
	if err != nil {
		return nil, nil, err
	}
	return hubv1.NewAdminClient(conn), func() { _ = conn.Close() }, nil
}

func (c *Connection) dialRPC(config *rest.Config, extra ...grpc.DialOption) (*grpc.ClientConn, error) {
	options, err := hubclient.Credentials(config)
	if err != nil {
		return nil, err
	}
	options = append(options, extra...)
	members := c.Members(config)
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		var addresses []string
		for _, m := range readyFirst(ctx, config, members) {
			host, _, err := net.SplitHostPort(m)
			if err != nil {
				return nil, fmt.Errorf("the hub member address %q is invalid: %w", m, err)
			}
			addresses = append(addresses, net.JoinHostPort(host, endpoint.RPCPort))
		}
		return endpoint.Dialer(addresses)(ctx, "tcp", address)
	}
	conn, err := grpc.NewClient("passthrough:///hub", append(options, grpc.WithContextDialer(dial))...)
	if err != nil {
		return nil, fmt.Errorf("cannot create a client for the hub's gRPC API: %w", err)
	}
	return conn, nil
}

// TrustedCAs returns the hub's current CAs in PEM. If the hub does not send them, as to a user without a
// certificate, it returns those of the kubeconfig.
func (c *Connection) TrustedCAs(ctx context.Context, config *rest.Config) ([]byte, error) {
	if admin, done, err := c.Admin(); err == nil {
		defer done()
		ctx, cancel := context.WithTimeout(ctx, RPCTimeout)
		defer cancel()
		if answer, err := admin.Authorities(ctx, &hubv1.AuthoritiesRequest{}); err == nil {
			return answer.GetCertificates(), nil
		}
	}
	config = rest.CopyConfig(config)
	if err := rest.LoadTLSFiles(config); err != nil {
		return nil, fmt.Errorf("cannot read the hub's CA: %w", err)
	}
	return config.CAData, nil
}

// ReportedMembers asks the hub for its members.
func (c *Connection) ReportedMembers(ctx context.Context) ([]Member, error) {
	request, err := c.memberStatuses(ctx)
	if err != nil {
		return nil, err
	}
	var members []Member
	for _, m := range request {
		members = append(members, Member{Name: m.GetName(), Server: net.JoinHostPort(m.GetAddress(), endpoint.APIPort)})
	}
	return members, nil
}

// MemberHosts returns the host of every member, so that an agent knows them all even if the user's
// kubeconfig names only one.
func (c *Connection) MemberHosts(ctx context.Context) ([]string, error) {
	members, err := c.memberStatuses(ctx)
	if err != nil {
		return nil, err
	}
	var hosts []string
	for _, m := range members {
		hosts = append(hosts, m.GetAddress())
	}
	if len(hosts) == 0 {
		return nil, errors.New("the hub returned an empty list of its members. Check the hub with `tripodctl hub status`")
	}
	return hosts, nil
}
