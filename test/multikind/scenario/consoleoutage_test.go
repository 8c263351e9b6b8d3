package scenario

import (
	"context"
	"strings"
	"testing"

	"tripod.dev/tripod/test/browser"
)

const crashingApplication = `{apiVersion: v1, kind: Namespace, metadata: {name: crashing}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: crashing}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: web
        image: tripod.dev/postgresql:15
        command: [sh, -c, "echo password authentication failed; exit 1"]
        readinessProbe: {tcpSocket: {port: 80}}
---
apiVersion: tripod.dev/v1alpha1
kind: Placement
metadata: {name: web, namespace: crashing}
spec: {resources: [{apiVersion: apps/v1, kind: Deployment, name: web}], clusters: {names: [north-1]}}
---
{apiVersion: tripod.dev/v1alpha1, kind: Application, metadata: {name: web, namespace: crashing}, spec: {placements: [web]}}
`

// S62: hub/console/web/test/outage.test.ts goes from the map to the log of the pod that crashes.
func TestS62TheConsoleLeadsToAFailingPod(t *testing.T) {
	f := fleet(t)
	must(t)(f.Kubectl(t.Context(), strings.NewReader(crashingApplication), "--context", "hub", "apply", "-f", "-"))
	t.Cleanup(func() {
		must(t)(f.Kubectl(context.WithoutCancel(t.Context()), nil, "--context", "hub", "-n", "crashing", "delete", "tapp/web", "placements.tripod.dev/web"))
	})
	must(t)(f.Kubectl(t.Context(), nil, "--context", "hub", "-n", "crashing", "wait", "tapp/web", "--timeout=4m",
		"--for=jsonpath={.status.health.state}=Unavailable"))
	f.awaitOutput(t, "next: tripodctl explain placement crashing/web", true, "apps")
	browser.Play(t, "../../..", "outage", map[string]string{"local": f.offeredConsole(t), "pictures": *pictures}, nil)
}
