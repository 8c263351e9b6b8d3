package scenario

import (
	"cmp"
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/lab"
)

const podWithClaim = `apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: db}
spec:
  securityContext: {runAsUser: 0}
  containers:
  - {name: db, image: "tripod.dev/postgresql:15", command: [sleep, infinity], volumeMounts: [{name: data, mountPath: /data}]}
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
`

// Workers are real Kubernetes nodes: one fails while the others stay Ready, and a pod with
// a claim waits for the node that has its data.
func TestAClaimStaysOnItsNode(t *testing.T) {
	record(t)
	discardLab(t)
	t.Cleanup(func() { discardLab(t) })
	config := lab.Config{Name: labName(), BinDir: cmp.Or(os.Getenv("TRIPOD_PROGRAMS"), folder+"/bin"),
		Centers: []string{"a-1"}, Hub: new(false), Workers: map[string]int{"a-1": 2}}
	l, err := lab.Up(t.Context(), config, nil)
	noError(t, err)
	f := &Fleet{Lab: l, config: config, tell: func(line string) { t.Log(line) }}
	kubectl := func(arguments ...string) string {
		t.Helper()
		return must(t)(f.Kubectl(t.Context(), strings.NewReader(podWithClaim), arguments...))
	}
	kubectl("apply", "-f", "-")
	kubectl("wait", "pod/db", "--for=condition=Ready", "--timeout=2m")
	// CoreDNS runs on the first node, so this lookup crosses nodes.
	kubectl("exec", "db", "--", "sh", "-ec", "getent hosts kubernetes.default; echo kept >/data/file; sync /data/file")
	node := kubectl("get", "pod/db", "-o", "jsonpath={.spec.nodeName}")

	f.inject(t, fault.Fault{Kind: fault.PowerOffNode, Node: node})
	kubectl("wait", "node/"+node, "--for=condition=Ready=Unknown", "--timeout=3m")
	kubectl("wait", "nodes", "--selector=kubernetes.io/hostname!="+node, "--for=condition=Ready", "--timeout=0")
	kubectl("delete", "pod/db", "--force")
	kubectl("apply", "-f", "-")
	noError(t, f.await(t.Context(), time.Minute, "the pod cannot be scheduled on the other worker", func(context.Context) (string, error) {
		if reason := kubectl("get", "pod/db", "-o", "jsonpath={.status.conditions[*].message}"); !strings.Contains(reason, "node affinity") {
			return "its conditions say: " + reason, nil
		}
		return "", nil
	}))

	f.inject(t, fault.Fault{Kind: fault.PowerOnNode, Node: node})
	kubectl("wait", "pod/db", "--for=condition=Ready", "--timeout=2m")
	says(t, kubectl("exec", "db", "--", "cat", "/data/file"), "kept")
}
