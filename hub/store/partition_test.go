package store_test

import (
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"tripod.dev/tripod/hub/store"
	"tripod.dev/tripod/hub/store/etcdapi"
	"tripod.dev/tripod/hub/store/storetest"
)

// retry repeats an idempotent request: one that is in flight when the link fails may be lost.
func retry(t *testing.T, c *storetest.Cluster, what string, request func(context.Context) error) {
	t.Helper()
	c.Eventually(what, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		return request(ctx) == nil
	})
}

// servesLinearizably writes through each member, and reads every write back through the other.
func servesLinearizably(t *testing.T, c *storetest.Cluster, key string, a, b *storetest.Member) {
	t.Helper()
	clients := []*clientv3.Client{c.Client(a), c.Client(b)}
	for i := range 10 {
		writer, reader, value := clients[i%2], clients[(i+1)%2], fmt.Sprint(i)
		retry(t, c, "a write succeeds", func(ctx context.Context) error {
			_, err := writer.Put(ctx, key, value)
			return err
		})
		retry(t, c, "a read succeeds", func(ctx context.Context) error {
			got, err := reader.Get(ctx, key)
			if err == nil && (len(got.Kvs) != 1 || string(got.Kvs[0].Value) != value) {
				t.Fatalf("read %v after the acknowledged write of %q", got.Kvs, value)
			}
			return err
		})
	}
}

func TestAMemberCutOffFromTheLeaderServesThroughTheThirdMember(t *testing.T) {
	for name, partition := range map[string]func(*storetest.Network, []string, []string){
		"connections are refused": (*storetest.Network).Cut,
		"packets are dropped":     (*storetest.Network).Silence,
	} {
		t.Run(name, func(t *testing.T) {
			// The margin keeps the watch open on a machine under heavy load.
			c := storetest.Start(t, 3, func(_ *store.Config, api *etcdapi.Config) { api.LeaderLoss = 10 * time.Second })
			leader, cutOff := c.Leader(), c.Follower()
			servesLinearizably(t, c, "before", leader, cutOff)
			ctx, cancel := context.WithTimeout(clientv3.WithRequireLeader(t.Context()), 3*storetest.Patience)
			defer cancel()
			watch := c.Client(cutOff).Watch(ctx, "during", clientv3.WithCreatedNotify())
			<-watch

			start := time.Now()
			partition(c.Network, []string{leader.Name}, []string{cutOff.Name})
			retry(t, c, "the member answers a linearizable read", cutOff.Store.Linearize)
			t.Logf("the first read succeeded %v after the partition", time.Since(start))
			servesLinearizably(t, c, "during", leader, cutOff)
			for last := ""; last != "9"; {
				response, open := <-watch
				if !open || response.Err() != nil {
					t.Fatalf("the watch ended after value %q: %v", last, response.Err())
				}
				for _, event := range response.Events {
					last = string(event.Kv.Value)
				}
			}
			c.Eventually("both members report the relay", func() bool {
				return leader.Store.Relays()[cutOff.Name] != "" && cutOff.Store.Relays()[leader.Name] != ""
			})
			relay := leader.Store.Relays()[cutOff.Name]

			c.Network.Heal()
			c.Eventually("both members return to the direct path", func() bool {
				return len(leader.Store.Relays())+len(cutOff.Store.Relays()) == 0
			})
			c.Network.Silence([]string{relay}, []string{leader.Name, cutOff.Name})
			servesLinearizably(t, c, "after", leader, cutOff)
		})
	}
}

func TestAMemberThatRestartsDuringAPartialPartitionCatchesUp(t *testing.T) {
	c := storetest.Start(t, 3, nil)
	leader, cutOff := c.Leader(), c.Follower()
	cutOff.Stop()
	c.Network.Cut([]string{leader.Name}, []string{cutOff.Name})
	cutOff.Start()
	servesLinearizably(t, c, "key", leader, cutOff)
}

func TestARelayConnectsOnlyToPortsThatItKnowsAsAMembers(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	for name, test := range map[string]struct {
		knownTo string
		relayed bool
	}{"every member knows the port": {"", true}, "only the client knows the port": {"m0", false}} {
		t.Run(name, func(t *testing.T) {
			c := storetest.Start(t, 3, func(cfg *store.Config, _ *etcdapi.Config) {
				cfg.Members[1].Address = "127.0.0.1"
				if test.knownTo == "" || cfg.Name == test.knownTo {
					cfg.SessionPort = port
				}
			})
			client := c.Members[0].Store
			c.Network.Cut([]string{"m0"}, []string{"m1"})
			c.Eventually("m0 reaches m1 through m2", func() bool { return client.Relays()["m1"] == "m2" })
			conn, err := client.DialMember(t.Context(), listener.Addr().String())
			if (err == nil) != test.relayed {
				t.Errorf("DialMember: error %v, want a connection: %t", err, test.relayed)
			}
			if err == nil {
				conn.Close()
			}
		})
	}
}
