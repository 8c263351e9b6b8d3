package etcdapi_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"tripod.dev/tripod/hub/store"
	"tripod.dev/tripod/hub/store/etcdapi"
	"tripod.dev/tripod/hub/store/storetest"
)

// probe asks as curl does, which offers both versions of HTTP, and returns code and body.
func probe(t *testing.T, c *storetest.Cluster, m *storetest.Member, organization, path string) string {
	t.Helper()
	transport := &http.Transport{TLSClientConfig: c.CA.Identity(t, "probe", organization), ForceAttemptHTTP2: true, DisableKeepAlives: true}
	response, err := (&http.Client{Transport: transport}).Get("https://" + m.Address.PeerAddress + path)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return fmt.Sprintf("%d %s", response.StatusCode, body)
}

func TestProbesFindHealthAndQuotaWhereEtcdHasThem(t *testing.T) {
	c := storetest.Start(t, 2, func(s *store.Config, a *etcdapi.Config) {
		s.Quota = 1 << 20
		a.Metrics = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "up 1") })
	})
	m, other := c.Leader(), c.Follower()
	answers := func(path, want string) {
		t.Helper()
		c.Eventually(path+" answers "+want, func() bool { return strings.HasPrefix(probe(t, c, m, etcdapi.AdminsOrganization, path), want) })
	}
	answers("/health", `200 {"health":"true","reason":""}`)
	answers("/version", `200 {"etcdcluster":"3.6.0","etcdserver":"3.6.`)
	answers("/metrics", "200 up 1")
	if got := probe(t, c, m, "tripod:agents", "/metrics"); !strings.HasPrefix(got, "403") {
		t.Errorf("an agent is answered %s", got)
	}
	client := c.Client(m)
	if status, err := client.Status(t.Context(), client.Endpoints()[0]); err != nil || status.DbSizeQuota != 1<<20 {
		t.Errorf("the status is %v, %v: want the quota in it", status, err)
	}

	c.Eventually("the quota is exceeded", func() bool {
		_, err := client.Put(t.Context(), "key", strings.Repeat("v", 200_000))
		return errors.Is(err, rpctypes.ErrNoSpace)
	})
	answers("/health", `503 {"health":"false","reason":"ALARM NOSPACE"}`)
	answers("/readyz", "200 ok")

	other.Stop()
	answers("/health?exclude=NOSPACE", `503 {"health":"false","reason":"RAFT NO LEADER"}`)
	answers("/readyz", "503")
	answers("/health?exclude=NOSPACE&serializable=true", "200")
	answers("/livez", "200 ok")
}
