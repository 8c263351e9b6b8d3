package console

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes"

	"tripod.dev/tripod/test/browser"
	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/routeagent"
)

// TestCapacityInChromium sets up what hub/console/web/test/capacity.test.ts needs.
func TestCapacityInChromium(t *testing.T) {
	if !*withBrowser {
		t.Skip("`make test-console` runs it")
	}
	var members []*hubprocess.Member
	h := startHub(t, func(first *hubprocess.Member) { members = first.StartPeers(t) })
	for i := range 2 {
		h.cluster(t, i)
		routeagent.StartWithWorkloads(t, fmt.Sprint("cluster-", i), members...)
	}
	h.create(t, `{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: default, name: web}, spec: {replicas: 4, selector: {matchLabels: {app: web}},
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}}}`)
	h.create(t, `{apiVersion: tripod.dev/v1alpha1, kind: Placement, metadata: {namespace: default, name: web},
  spec: {whenLost: Move, replicas: {strategy: Divide}, resources: [{apiVersion: apps/v1, kind: Deployment, name: web}]}}`)
	hubprocess.Eventually(t, 3*time.Minute, "the hub has checked the capacity", func(ctx context.Context) error {
		config, err := members[0].Ready(ctx)
		if err != nil {
			return err
		}
		cluster, err := kubernetes.NewForConfigOrDie(config).RESTClient().Get().AbsPath("/apis/tripod.dev/v1alpha1/clusters/cluster-1").DoRaw(ctx)
		if err == nil && !bytes.Contains(cluster, []byte("center/north-1")) {
			return errors.New("the Cluster has no verdict")
		}
		return err
	})
	browser.Play(t, "../..", "capacity", map[string]string{"local": h.local(t), "pictures": *pictures}, func(request string) string {
		t.Fatalf("the script asks for %q", request)
		return ""
	})
}
