package scenario

import (
	"strings"
	"testing"
)

// restrictedShop runs as OpenShift would run it: with a UID that no image knows, group 0 and an fsGroup.
const restrictedShop = `
apiVersion: v1
kind: Namespace
metadata: {name: NAMESPACE, labels: {pod-security.kubernetes.io/enforce: restricted}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres, namespace: NAMESPACE}
spec:
  serviceName: postgres
  selector: {matchLabels: {app: postgres}}
  template:
    metadata: {labels: {app: postgres}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 1000680000, runAsGroup: 0, fsGroup: 1000680000, seccompProfile: {type: RuntimeDefault}}
      containers:
      - name: postgresql
        image: tripod.dev/bitnami-postgresql:15
        env:
        - {name: PGDATA, value: /bitnami/postgresql/data}
        - {name: POSTGRES_USER, value: shop}
        - {name: POSTGRES_PASSWORD, value: shop}
        - {name: POSTGRES_DATABASE, value: shop}
        - {name: POSTGRES_POSTGRES_PASSWORD, value: admin}
        securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
        readinessProbe: {exec: {command: [pg_isready, -U, shop, -h, 127.0.0.1]}, periodSeconds: 1, timeoutSeconds: 5}
        volumeMounts:
        - {name: data, mountPath: /bitnami/postgresql}
        - {name: scratch, mountPath: /tmp, subPath: tmp-dir}
        - {name: scratch, mountPath: /opt/bitnami/postgresql/conf, subPath: app-conf-dir}
        - {name: scratch, mountPath: /opt/bitnami/postgresql/tmp, subPath: app-tmp-dir}
      volumes: [{name: scratch, emptyDir: {}}]
  volumeClaimTemplates:
  - {metadata: {name: data}, spec: {storageClassName: btrfs, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
`

// requireGuardsRunAs checks the user and the capabilities of PID 1 in every replica.
func (s *shop) requireGuardsRunAs(t *testing.T, uid string) {
	t.Helper()
	for _, cluster := range []string{"north-1", "north-2", "south-1"} {
		says(t, s.inPod(t, cluster, "cat /proc/1/status"), "tripod-guard", "Uid:\t"+uid+"\t", "CapEff:\t0000000000000000")
	}
}

// S204: a database is protected, drilled, moved and released in a namespace that enforces the level restricted.
func TestS204ADatabaseIsProtectedWithoutRoot(t *testing.T) {
	f := fleet(t)
	noError(t, f.AddStorage(t.Context()))
	noError(t, f.Lab.LoadBitnami(t.Context()))
	s := f.openShopWith(t, "restricted", 30640, shopService+restrictedShop)
	o := s.order(t, 0, 1)
	_, err := s.Tripodctl(t.Context(), s.protection("--run-as-root")...)
	saysError(t, err, "PodSecurity", "--run-as-root")

	must(t)(s.Tripodctl(t.Context(), s.protection("--yes")...))
	s.kubectl(t, "hub", "wait tapp/postgres --for condition=Ready --timeout 3m")
	s.requireGuardsRunAs(t, "1000680000")
	says(t, s.kubectl(t, "direct-north-2", "get namespace/restricted --show-labels"), "enforce=restricted")
	says(t, s.kubectl(t, "direct-north-1", "get pod/postgres-0 -o jsonpath={.spec.containers[0].securityContext}"), `"readOnlyRootFilesystem":true`)
	if strings.Contains(s.kubectl(t, "direct-north-1", "logs postgres-0 -c postgresql"), `"landlock":true`) {
		says(t, s.inPod(t, "north-1", `! psql -U postgres -v VERBOSITY=sqlstate -c "SELECT pg_read_file('/etc/tripod-guard/tls.key')" 2>&1`), "42501")
	} else {
		t.Log("the guard does not use Landlock")
	}

	says(t, must(t)(s.Tripodctl(t.Context(), "drill", "restricted/postgres", "--in", "north-2")), "Completed")
	says(t, must(t)(s.Tripodctl(t.Context(), "switchover", "restricted/postgres")), "Completed")
	must(t)(s.Tripodctl(t.Context(), "remove", "protection", "restricted/postgres", "--yes"))
	s.send(s.address("north-2"), 1)
	s.allWrite(t, o)
	s.holds(t, o)
}

// S205: guards that run as root change over under load. The storage ignores fsGroup, and the image does not know the user.
func TestS205GuardsChangeOverFromRoot(t *testing.T) {
	s := fleet(t).openShop(t, "changeover", 30650)
	must(t)(s.Tripodctl(t.Context(), s.protection("--yes")...))
	s.kubectl(t, "hub", "wait tapp/postgres --for condition=Ready --timeout 3m")
	says(t, s.inPod(t, "north-1", "cat /proc/1/status"), "Uid:\t0\t")
	o := s.order(t, 0, 1)
	says(t, must(t)(s.Tripodctl(t.Context(), "drop-root", "changeover/postgres")), "UID 1001", "4/4")
	s.follows(t, "non-root", "Change an existing Dataset", "shop/postgres", "changeover/postgres --timeout 3m")

	s.requireGuardsRunAs(t, "1001")
	for _, cluster := range []string{"direct-north-1", "direct-north-2", "direct-south-1"} {
		s.kubectl(t, cluster, "label namespace changeover pod-security.kubernetes.io/enforce=restricted --warnings-as-errors")
	}
	s.kubectl(t, "direct-south-1", "delete pod/postgres-0")
	s.kubectl(t, "direct-south-1", "wait pod/postgres-0 --for create --timeout 1m")
	s.kubectl(t, "direct-south-1", "wait pod/postgres-0 --for condition=Ready --timeout 1m")
	s.send(s.address(s.kubectl(t, "hub", "get dset/postgres -o jsonpath={.status.primary}")), 1)
	s.allWrite(t, o)
	s.holds(t, o)
}
