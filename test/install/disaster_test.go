package install

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/manual"
)

func TestAHubInClustersSurvivesTheLossOfACenterAndOfTheRegion(t *testing.T) {
	f := newFleet(t)
	f.installHubInClusters()
	f.joinClusters()
	f.surviveDisasters()
}

func TestAHubOnMachinesSurvivesTheLossOfACenterAndOfTheRegion(t *testing.T) {
	f := newFleet(t)
	f.installHubOnMachines()
	f.joinClusters()
	f.surviveDisasters()
}

// surviveDisasters protects Miniflux, and then loses and restores a center and the region, as the manual describes.
func (f *fleet) surviveDisasters() {
	t := f.t
	f.follow(manual.Commands(t, "protect-an-application", "1. Deploy Miniflux"), "make miniflux", "")
	f.follow(manual.Commands(t, "protect-an-application", "2. Protect it"))
	f.run("kubectl --context hub -n feeds wait application/db --for condition=SurvivesHubOutage --timeout 1m")
	for _, cluster := range []string{"north-1", "north-2", "south-1"} {
		f.run("kubectl --context "+cluster+" get pods -A -o jsonpath={..image}", "/agent:"+*version, "/guard:"+*version)
	}
	f.registerOperators()
	client := startMinifluxClient(t, f.lab.Centers()[2].Address.String())
	client.wantEveryWrite("the takeover")

	f.follow(manual.Commands(t, "protect-an-application", "4. Lose a data center"))
	client.wantEveryWrite("the loss of a center")
	f.restorePower()
	f.eventually("tripodctl hub status")
	f.follow(manual.Commands(t, "protect-an-application", "5. Fail back"), "multikind up", "")
	client.wantEveryWrite("the failback")

	f.eventually("tripodctl region check north")
	lost := time.Now()
	f.run(f.adapt("multikind fault power-off north-1,north-2"))
	f.eventually(f.adapt(manual.Commands(t, "region", "Declare the loss")[0], "\n", " --yes\n"))
	f.follow(manual.Commands(t, "region", "Confirm the loss"), "\n", " --yes\n")
	client.forgetSince(lost.Add(-3 * time.Second)) // The southern replica is asynchronous.
	client.wantEveryWrite("the loss of the region")

	f.restorePower()
	f.returnRegion()
	client.wantEveryWrite("the return of the region")
}

// returnRegion has bob approve the move to the north, once the replicas there have caught up.
func (f *fleet) returnRegion() {
	f.follow(manual.Commands(f.t, "region", "Bring the region back"), "\n", " --detach\n")
	f.eventually(`tripodctl region status --key bob.key -o json | grep -om 1 'tripodctl approve [^"]*' > approval`)
	f.eventually("kubectl --context hub -n feeds wait application/db --for condition=Protected")
	f.run("KUBECONFIG=bob.kubeconfig sh approval")
	f.follow(manual.Commands(f.t, "region", "Bring the region back"))
	f.run("kubectl --context hub -n feeds wait application/db --for 'jsonpath={.status.active[0]}=north-1'; tripodctl hub status; tripodctl clusters")
}

func (f *fleet) registerOperators() {
	steps := manual.Commands(f.t, "hub-runbook", "Register the operators' signing keys")
	f.follow(steps[:3])
	f.follow(steps[1:3], "alice", "bob")
	f.run("kubectl create clusterrolebinding approvers --clusterrole tripod:approver --user bob")
}

// minifluxClient creates categories at the address that one of the hub's DNS servers returns.
type minifluxClient struct {
	t    *testing.T
	http *http.Client
	// acknowledged maps each category's title to the time of the response.
	acknowledged sync.Map
}

func startMinifluxClient(t *testing.T, nameServer string) *minifluxClient {
	dialer := &net.Dialer{Timeout: time.Second, Resolver: &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(nameServer, "53"))
	}}}
	c := &minifluxClient{t: t, http: &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, DialContext: dialer.DialContext}}}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		wait.UntilWithContext(t.Context(), func(ctx context.Context) { _ = c.write(ctx) }, 500*time.Millisecond)
	})
	return c
}

func (c *minifluxClient) write(ctx context.Context) error {
	title := fmt.Sprintf(`"%d"`, time.Now().UnixNano())
	_, err := c.call(ctx, http.MethodPost, `{"title": `+title+`}`)
	if err == nil {
		c.acknowledged.Store(title, time.Now())
	}
	return err
}

func (c *minifluxClient) call(ctx context.Context, method, body string) (string, error) {
	request := must(http.NewRequestWithContext(ctx, method, "http://admin:demo-only@web.feeds.example.test.:31280/v1/categories", strings.NewReader(body)))
	response, err := c.http.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode/100 != 2 {
		err = fmt.Errorf("%s: %s", response.Status, text)
	}
	return string(text), err
}

// forgetSince excuses the writes that have been acknowledged since a time.
func (c *minifluxClient) forgetSince(since time.Time) {
	for title, at := range c.acknowledged.Range {
		if at.(time.Time).After(since) {
			c.acknowledged.Delete(title)
		}
	}
}

// wantEveryWrite waits for ten new writes, and requires that every acknowledged write can be read.
func (c *minifluxClient) wantEveryWrite(after string) {
	c.t.Helper()
	for range 10 {
		hubprocess.Eventually(c.t, 2*time.Minute, "the client writes", c.write)
	}
	until := time.Now()
	var categories string
	hubprocess.Eventually(c.t, time.Minute, "the client reads", func(ctx context.Context) (err error) {
		categories, err = c.call(ctx, http.MethodGet, "")
		return err
	})
	verified := 0
	for title, at := range c.acknowledged.Range {
		if at.(time.Time).Before(until) {
			if verified++; !strings.Contains(categories, title.(string)) {
				c.t.Fatalf("the category %s is lost; it was acknowledged at %v", title, at)
			}
		}
	}
	c.t.Logf("after %s, the client can read all %d writes", after, verified)
}
