package scenario

import (
	"bufio"
	"context"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/center"
)

// claimAboveTheVolume runs the official layout with its claim at /var/lib/postgresql, above the
// image's VOLUME. The claim's root stays closed to the database's user in the other clusters.
const claimAboveTheVolume = `
apiVersion: v1
kind: ConfigMap
metadata: {name: pgbackrest, namespace: NAMESPACE}
data:
  pgbackrest.conf: |
    [global]
    repo1-path=/var/lib/postgresql/repo
    log-level-file=off
    start-fast=y
    compress-type=lz4
    [shop]
    pg1-path=/var/lib/postgresql/pgdata-rescued
    pg1-socket-path=/var/run/postgresql
    pg1-user=shop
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
      initContainers:
      - name: open-claim
        image: tripod.dev/postgres:15
        command: [sh, -c, '[ $NODE != north-1 ] || chmod 1777 /claim']
        env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        volumeMounts: [{name: data, mountPath: /claim}]
      containers:
      - name: postgres
        image: tripod.dev/postgres:15
        args: [-c, archive_mode=on, -c, "archive_command=pgbackrest --stanza=shop archive-push %p"]
        env: [{name: POSTGRES_USER, value: shop}, {name: POSTGRES_PASSWORD, value: shop}]
        readinessProbe: {exec: {command: [pg_isready, -h, 127.0.0.1]}, periodSeconds: 1, timeoutSeconds: 5}
        volumeMounts: [{name: data, mountPath: /var/lib/postgresql}, {name: pgbackrest, mountPath: /etc/pgbackrest}]
      volumes: [{name: pgbackrest, configMap: {name: pgbackrest}}]
  volumeClaimTemplates:
  - {metadata: {name: data}, spec: {storageClassName: folders, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
`

// separateWAL runs the official layout with a second claim for WAL. Its claims would be deleted if
// a rollback scaled the StatefulSet down with this retention policy.
const separateWAL = `
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres, namespace: NAMESPACE}
spec:
  serviceName: postgres
  selector: {matchLabels: {app: postgres}}
  persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}
  template:
    metadata: {labels: {app: postgres}}
    spec:
      containers:
      - name: postgres
        image: tripod.dev/postgres:15
        env: [{name: POSTGRES_USER, value: shop}, {name: POSTGRES_PASSWORD, value: shop}, {name: POSTGRES_INITDB_WALDIR, value: /wal}]
        readinessProbe: {exec: {command: [pg_isready, -h, 127.0.0.1]}, periodSeconds: 1, timeoutSeconds: 5}
        volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}, {name: wal, mountPath: /wal}]
  volumeClaimTemplates:
  - {metadata: {name: data}, spec: &claim {storageClassName: folders, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
  - {metadata: {name: wal}, spec: *claim}
`

// bitnamiChart has the security contexts, mounts and init container that Bitnami's chart renders.
const bitnamiChart = `
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres, namespace: NAMESPACE}
spec:
  serviceName: postgres
  selector: {matchLabels: {app: postgres}}
  template:
    metadata: {labels: {app: postgres}}
    spec:
      securityContext: {fsGroup: 1001, fsGroupChangePolicy: Always}
      initContainers:
      - name: init-chmod-data
        image: tripod.dev/bitnami-postgresql:15
        command: [sh, -ec, "mkdir -p /bitnami/postgresql/data; chmod 700 /bitnami/postgresql/data; chown -R 1001:1001 /bitnami/postgresql"]
        securityContext: {runAsUser: 0}
        volumeMounts: [{name: data, mountPath: /bitnami/postgresql}]
      containers:
      - name: postgresql
        image: tripod.dev/bitnami-postgresql:15
        env:
        - {name: PGDATA, value: /bitnami/postgresql/data}
        - {name: POSTGRES_USER, value: shop}
        - {name: POSTGRES_PASSWORD, value: shop}
        - {name: POSTGRES_DATABASE, value: shop}
        - {name: POSTGRES_POSTGRES_PASSWORD, value: admin}
        securityContext: {runAsUser: 1001, runAsGroup: 1001, runAsNonRoot: true, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        readinessProbe: {exec: {command: [pg_isready, -U, shop, -h, 127.0.0.1]}, periodSeconds: 1, timeoutSeconds: 5}
        volumeMounts:
        - {name: data, mountPath: /bitnami/postgresql}
        - {name: scratch, mountPath: /tmp, subPath: tmp-dir}
        - {name: scratch, mountPath: /opt/bitnami/postgresql/conf, subPath: app-conf-dir}
        - {name: scratch, mountPath: /opt/bitnami/postgresql/tmp, subPath: app-tmp-dir}
      volumes: [{name: scratch, emptyDir: {}}]
  volumeClaimTemplates:
  - {metadata: {name: data}, spec: {storageClassName: folders, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
`

const shopService = `
{apiVersion: v1, kind: Namespace, metadata: {name: NAMESPACE}}
---
apiVersion: v1
kind: Service
metadata: {name: postgres, namespace: NAMESPACE}
spec: {type: NodePort, selector: {app: postgres}, ports: [{port: 5432, nodePort: PORT}]}
---
`

// inPod runs a shell script in the database's container.
func (s *shop) inPod(t *testing.T, cluster, script string) string {
	t.Helper()
	return must(t)(s.Kubectl(t.Context(), nil, "--context", "direct-"+cluster, "-n", s.namespace, "exec", "postgres-0", "--", "bash", "-ec", script))
}

// S63: the data is in the image's VOLUME and not on the claim. The printed rescue leaves the database
// beside that VOLUME, where it is then taken over while pgBackRest archives.
func TestS63ADatabaseInTheImagesVolumeIsRescuedAndProtected(t *testing.T) {
	s := fleet(t).openShopWith(t, "volume", 30470, shopService+claimAboveTheVolume)
	s.sql(t, "INSERT INTO orders SELECT -generate_series(1, 1000)")
	_, err := s.Tripodctl(t.Context(), s.protection("--yes")...)
	saysError(t, err, "DO NOT RESTART", "a mount at /var/lib/postgresql/data that the StatefulSet does not declare", "nothing was changed")
	rescue := regexp.MustCompile(`(?m)^  kubectl (.*(?:pg_basebackup|set env).*)$`).FindAllStringSubmatch(err.Error(), -1)
	if len(rescue) != 2 {
		t.Fatalf("want two commands that move the database to the claim: %v", err)
	}
	for _, command := range rescue {
		must(t)(s.Kubectl(t.Context(), nil, strings.Fields(command[1])...))
	}
	s.kubectl(t, "direct-north-1", "rollout status statefulset/postgres --timeout 3m")
	const pgBackRest = "gosu postgres pgbackrest --stanza=shop "
	s.inPod(t, "north-1", pgBackRest+"stanza-create; "+pgBackRest+"backup")

	o := s.order(t, 0, 1)
	says(t, must(t)(s.Tripodctl(t.Context(), s.protection("--yes")...)), "PGBACKREST_PG1_PATH=/var/lib/postgresql/pgdata-rescued/data", "pinned to the digest")
	s.allWrite(t, o)
	s.holds(t, o)
	s.kubectl(t, "hub", "wait dset/postgres --for condition=Protected --timeout 3m")
	orders := s.sql(t, "SELECT count(*) FROM orders")

	// The backup from before the takeover and the WAL from after it restore every order.
	restored := s.inPod(t, "north-1",
		pgBackRest+"check; "+pgBackRest+"--set=$(ls /var/lib/postgresql/repo/backup/shop | grep F$) --pg1-path=/tmp/restored --archive-mode=off restore\n"+`
		gosu postgres pg_ctl start -s -l /tmp/restored.log -D /tmp/restored -o '-p 5433 -k /tmp -c max_wal_senders=16 -c hot_standby=off'
		for _ in $(seq 600); do psql -h /tmp -p 5433 -U shop -Atc 'SELECT count(*) FROM orders' 2>/dev/null && break; sleep 0.1; done
		gosu postgres pg_ctl stop -s -m immediate -D /tmp/restored
		`+pgBackRest+"--type=incr backup")
	if strings.TrimSpace(restored) != orders {
		t.Errorf("the restore has %q orders, want %s", restored, orders)
	}
	says(t, s.inPod(t, "north-2", "psql -U shop -Atc 'SELECT count(*) FROM orders'"), orders)
}

// S63: the guard moves the data directory and then cannot start PostgreSQL. The takeover is rolled
// back after a timeout, after Ctrl-C and after a kill during the rollback, and then succeeds.
func TestS63AFailedTakeoverIsRolledBack(t *testing.T) {
	s := fleet(t).openShopWith(t, "rollback", 30480, shopService+separateWAL)
	const specOfSet = "get statefulset/postgres -o jsonpath={.spec}{.metadata.labels}{.metadata.annotations}"
	original, o := s.kubectl(t, "direct-north-1", specOfSet), s.order(t, 0, 1)
	s.sql(t, "ALTER SYSTEM SET listen_addresses = '*'") // the guard removes this
	s.sql(t, "ALTER SYSTEM SET ssl_ca_file = '/tmp/ca.crt'")
	// Only a server with TLS reads this file, which the restart destroys.
	plantFault := func() { s.inPod(t, "north-1", "touch /tmp/ca.crt; psql -U shop -c 'SELECT pg_reload_conf()'") }
	isRolledBack := func() {
		t.Helper()
		s.allWrite(t, o)
		t.Logf("writes paused for %v", o.pause())
		if now := s.kubectl(t, "direct-north-1", specOfSet); now != original {
			t.Errorf("the StatefulSet is\n%s\nand was\n%s", now, original)
		}
		if left := s.kubectl(t, "hub", "get dset,pl,tapp,globalservices,statefulsets,services,secrets -o name"); strings.TrimSpace(left) != "" {
			t.Errorf("the hub still has %s", left)
		}
		says(t, s.inPod(t, "north-1",
			`cat $PGDATA/postgresql.auto.conf; ls -d $PGDATA/{tripod,data} 2>&1 | grep -c 'No such'; psql -U shop -Atc "SELECT 'roles=' || count(*) FROM pg_roles WHERE rolname LIKE 'tripod%'"`),
			"listen_addresses", "\n2\n", "roles=0")
		s.kubectl(t, "direct-north-2", "wait pod/postgres-0 --for delete --timeout 1m")
	}

	plantFault()
	_, err := s.Tripodctl(t.Context(), s.protection("--yes", "--restart-timeout", "30s")...)
	saysError(t, err, "was rolled back", "/tmp/ca.crt")
	isRolledBack()

	plantFault()
	s.interruptsTheRestart(t)
	_, err = s.Tripodctl(t.Context(), s.protection("--yes")...)
	saysError(t, err, "first had to finish an interrupted rollback")
	isRolledBack()

	s.sql(t, "ALTER SYSTEM RESET ssl_ca_file")
	s.sql(t, "SELECT pg_reload_conf()")
	must(t)(s.Tripodctl(t.Context(), s.protection("--yes")...))
	s.kubectl(t, "hub", "wait dset/postgres --for condition=Protected --timeout 3m")
	says(t, s.inPod(t, "north-2", "readlink $PGDATA/data/pg_wal"), "/wal/")
	_, err = s.Tripodctl(t.Context(), s.protection("--yes", "--rollback")...)
	saysError(t, err, "remove protection")
	s.holds(t, o)
}

// interruptsTheRestart presses Ctrl-C once the original pod is gone, and kills tripodctl during the rollback.
func (s *shop) interruptsTheRestart(t *testing.T) {
	t.Helper()
	const podUID = "get pod/postgres-0 --ignore-not-found -o jsonpath={.metadata.uid}"
	pod := s.kubectl(t, "direct-north-1", podUID)
	command := s.prepare(t.Context(), "tripodctl", s.protection("--yes")...)
	command.Stderr = t.Output()
	out, err := command.StdoutPipe()
	noError(t, errors.Join(err, command.Start()))
	defer command.Wait()
	for lines := bufio.NewScanner(out); lines.Scan(); {
		switch line := lines.Text(); {
		case strings.Contains(line, "restart pod postgres-0"):
			noError(t, s.await(t.Context(), time.Minute, "the original pod is gone", func(context.Context) (string, error) {
				if s.kubectl(t, "direct-north-1", podUID) == pod {
					return "it still runs", nil
				}
				return "", nil
			}))
			noError(t, command.Process.Signal(os.Interrupt))
		case strings.Contains(line, "restore the original StatefulSet"):
			noError(t, command.Process.Kill())
			return
		}
	}
	t.Fatal("tripodctl did not roll back after Ctrl-C")
}

// S63: a database of Bitnami's chart is rolled back when the guard's image is missing, and is then
// protected, switched over and released.
func TestS63BitnamisChartIsProtected(t *testing.T) {
	f := fleet(t)
	noError(t, f.Lab.LoadBitnami(t.Context()))
	s := f.openShopWith(t, "chart", 30490, shopService+bitnamiChart)
	o := s.order(t, 0, 1)

	// Only the standbys' clusters have this guard image, so the rollback must work without it.
	const guardImage = "127.0.0.1:1/guard:dev"
	for _, cluster := range []string{"north-2", "south-1"} {
		tag, err := f.Lab.Command(t.Context(), cluster, "ctr", "--address", center.ContainerdSocket, "--namespace", "k8s.io",
			"images", "tag", "--force", "tripod.dev/guard:dev", guardImage)
		noError(t, err)
		noError(t, tag.Run())
	}
	_, err := s.Tripodctl(t.Context(), s.protection("--yes", "--guard-image", guardImage, "--restart-timeout", "15s")...)
	saysError(t, err, "was rolled back", "container tripod-guard is waiting")
	s.allWrite(t, o)
	s.kubectl(t, "direct-north-2", "wait pod/postgres-0 --for delete --timeout 1m")
	s.kubectl(t, "direct-south-1", "wait pod/postgres-0 --for delete --timeout 1m")

	must(t)(s.Tripodctl(t.Context(), s.protection("--yes")...))
	says(t, s.kubectl(t, "direct-north-1", "get pod/postgres-0 -o jsonpath={.spec.securityContext}"), "OnRootMismatch")
	s.kubectl(t, "hub", "wait tapp/postgres --for condition=Ready --timeout 3m")
	says(t, must(t)(s.Tripodctl(t.Context(), "switchover", "chart/postgres")), "Completed")
	must(t)(s.Tripodctl(t.Context(), "remove", "protection", "chart/postgres", "--yes"))
	s.send(s.address("north-2"), 1)
	s.allWrite(t, o)
	s.holds(t, o)
}
