package hubclient

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"tripod.dev/tripod/hub/api/endpoint"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// mortal is a member that dies in its first call, unless it is the last one.
type mortal struct {
	hubv1.UnimplementedRecoveryServer
	server *grpc.Server
	lives  *atomic.Int32
	keys   chan<- string
}

func (m mortal) dies(ctx context.Context) error {
	if m.lives.Add(-1) > 0 {
		go m.server.Stop()
		<-ctx.Done()
	}
	return ctx.Err()
}

func (m mortal) StartRun(ctx context.Context, asked *hubv1.StartRunRequest) (*hubv1.Run, error) {
	m.keys <- asked.GetRequestId()
	return &hubv1.Run{}, m.dies(ctx)
}

func (m mortal) WatchRun(_ *hubv1.WatchRunRequest, stream hubv1.Recovery_WatchRunServer) error {
	return cmp.Or(m.dies(stream.Context()), stream.Send(&hubv1.WatchRunResponse{}))
}

// dialMortals reaches three members by a kubeconfig as tripodctl writes it.
func dialMortals(t *testing.T, keys chan<- string) *Client {
	web := httptest.NewTLSServer(nil)
	web.Close()
	var lives atomic.Int32
	var members []string
	for range 3 {
		host := fmt.Sprintf("127.%d.%d.%d", 64+os.Getpid()/256%128, os.Getpid()%256, lives.Add(1))
		listener, err := net.Listen("tcp", net.JoinHostPort(host, endpoint.RPCPort))
		if err != nil {
			t.Fatal(err)
		}
		server := grpc.NewServer(grpc.Creds(credentials.NewServerTLSFromCert(&web.TLS.Certificates[0])))
		hubv1.RegisterRecoveryServer(server, mortal{server: server, lives: &lives, keys: keys})
		go server.Serve(listener)
		t.Cleanup(server.Stop)
		members = append(members, "https://"+host+":6443")
	}
	file := filepath.Join(t.TempDir(), "kubeconfig")
	os.WriteFile(file, fmt.Appendf(nil, `contexts: [{name: hub, context: {cluster: hub}}]
clusters: [{name: hub, cluster: {server: %q, insecure-skip-tls-verify: true, extensions: [{name: tripod.dev/members, extension: [{server: %[1]q}, {server: %q}, {server: %q}]}]}}]`,
		members[0], members[1], members[2]), 0o600)
	t.Setenv("TRIPOD_HUB", "")
	hub, err := Dial(file)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(hub.Close)
	return hub
}

func TestAnOrderGoesOnWithOneKey(t *testing.T) {
	keys := make(chan string, 3)
	if _, err := dialMortals(t, keys).StartRun(t.Context(), &hubv1.StartRunRequest{}); err != nil {
		t.Fatal(err)
	}
	if first := <-keys; first == "" || <-keys != first || <-keys != first {
		t.Error("the members were given different keys, or none")
	}
}

func TestAWatchBeginsAnewOnAnotherMember(t *testing.T) {
	var seen []error
	for _, err := range Watch(t.Context(), dialMortals(t, nil).WatchRun, &hubv1.WatchRunRequest{}) {
		seen = append(seen, err)
	}
	if len(seen) != 1 || seen[0] != nil {
		t.Errorf("the watch yields %v, want the last member's event", seen)
	}
}
