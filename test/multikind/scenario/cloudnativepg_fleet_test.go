package scenario

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/image"
	"tripod.dev/tripod/test/multikind/lab"
)

const (
	cnpgHome, cnpgAway = "north-1", "north-2"
	cnpgApplication    = "shop/orders"
	cnpgHost, cnpgPort = "orders.shop.example.test", "30432"
	cnpgObject         = "clusters.postgresql.cnpg.io/orders"
	cnpgStartTime      = "SELECT pg_postmaster_start_time()"
	cnpgCluster        = `
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata: {name: orders, namespace: shop}
spec:
  instances: %d
  imageName: tripod.dev/postgresql:15
  postgresUID: 999
  postgresGID: 999
  enableSuperuserAccess: true
  smartShutdownTimeout: 1
  postgresql: {parameters: {wal_sender_timeout: 15s}}
  probes: {startup: {periodSeconds: 2}, readiness: {periodSeconds: 2}}
  storage: {size: 1Gi, storageClass: cnpg}
  bootstrap:
    initdb: {database: ledger, owner: teller, postInitSQL: [CREATE DATABASE workload]}
`
	cnpgVolume = `
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: %s}
spec: {storageClassName: cnpg, capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], persistentVolumeReclaimPolicy: Delete, hostPath: {path: /tmp/%[1]s}}
`
)

// cnpgFleet is a lab in which the real CloudNativePG operator runs the ledger's database in two centers.
type cnpgFleet struct {
	*Fleet
	t         *testing.T
	approvers []string
	passwords map[string]string
}

// protectCloudNativePG boots a lab, creates a Cluster as its owner would, and runs tripodctl protect.
func protectCloudNativePG(t *testing.T, instances int) *cnpgFleet {
	record(t)
	manifest, err := os.ReadFile(filepath.Join(binDir(t), "cloudnative-pg.yaml"))
	if err != nil {
		t.Fatalf("%v: run `make cloudnative-pg`", err)
	}
	discardLab(t)
	t.Cleanup(func() { discardLab(t) })
	ctx, start := t.Context(), time.Now()
	f := &cnpgFleet{t: t, passwords: map[string]string{}}
	f.Fleet, err = Boot(ctx, lab.Config{Name: labName(), BinDir: binDir(t), Nodes: lab.NodesReal},
		func(line string) { fmt.Printf("%7.1fs  %s\n", time.Since(start).Seconds(), line) })
	noError(t, err)
	t.Cleanup(f.explain)
	noError(t, f.Lab.LoadCloudNativePG(ctx, filepath.Join(binDir(t), "cloudnative-pg")))
	operator := regexp.MustCompile(`ghcr\.io/cloudnative-pg/cloudnative-pg:\S+`).ReplaceAllString(string(manifest), image.CloudNativePGReference)
	operator = strings.NewReplacer("imagePullPolicy: Always", "imagePullPolicy: Never", "cpu: 100m\n            memory: 200Mi", "memory: 400Mi").Replace(operator)
	for _, center := range []string{cnpgHome, cnpgAway} {
		f.applyIn(center, operator+f.volumesIn(center, instances+1))
	}
	f.applyIn(cnpgHome, fmt.Sprintf(cnpgCluster, instances))
	f.approvers = f.people(t, "bob", "carol")
	f.awaitHealthy(cnpgHome)
	for user, secret := range map[string]string{"teller": "orders-app", "postgres": "orders-superuser"} {
		f.passwords[user] = f.in(cnpgHome, "get", "secret", secret, "-o", "go-template={{.data.password | base64decode}}")
	}
	before := f.psql(cnpgHome, cnpgStartTime)
	for range 2 { // The second run must find nothing left to do.
		t.Log(must(t)(f.Tripodctl(ctx, "protect", cnpgApplication, "--cluster", cnpgHome, "--to", cnpgAway, "--host", cnpgHost,
			"--protection", "Asynchronous", "--timeout", "2m", "--yes")))
	}
	must(t)(f.atHub(t, "-n", "shop", "patch", "application", "orders", "--type=merge", "-p", `{"spec":{"failover":{"holdSeconds":1}}}`))
	if f.awaitStreaming(cnpgHome, cnpgAway); f.psql(cnpgHome, cnpgStartTime) != before {
		t.Error("tripodctl protect restarted the primary")
	}
	return f
}

func (f *cnpgFleet) eventually(what string, check func(context.Context) (string, error)) {
	f.t.Helper()
	noError(f.t, f.await(f.t.Context(), 3*time.Minute, what, check))
	f.tell(what)
}

// volumesIn returns PersistentVolumes that PostgreSQL's user can write. Only root can write those of the default StorageClass.
func (f *cnpgFleet) volumesIn(center string, count int) string {
	var manifest strings.Builder
	for i := range count {
		name := fmt.Sprint("cnpg-", i)
		directory := filepath.Join(f.Lab.Folder(center), "tmp", name)
		noError(f.t, os.Mkdir(directory, 0o755))
		noError(f.t, os.Chown(directory, image.PostgreSQLUser, image.PostgreSQLUser))
		fmt.Fprintf(&manifest, cnpgVolume, name)
	}
	return manifest.String()
}

// applyIn retries until the operator's webhook answers.
func (f *cnpgFleet) applyIn(center, manifest string) {
	f.eventually("a manifest is applied in "+center, func(ctx context.Context) (string, error) {
		_, err := f.Kubectl(ctx, strings.NewReader(manifest), "--context", lab.DirectContext(center), "apply", "--server-side", "-f", "-")
		return "", err
	})
}

func (f *cnpgFleet) in(center string, arguments ...string) string {
	f.t.Helper()
	return strings.TrimSpace(must(f.t)(f.Kubectl(f.t.Context(), nil, append([]string{"--context", lab.DirectContext(center), "-n", "shop"}, arguments...)...)))
}

func (f *cnpgFleet) psql(center, statement string) string {
	f.t.Helper()
	return f.in(center, "exec", "service/orders-rw", "-c", "postgres", "--", "psql", "-Atc", statement)
}

func (f *cnpgFleet) awaitHealthy(center string) {
	f.t.Helper()
	f.in(center, "wait", cnpgObject, "--for=jsonpath={.status.phase}=Cluster in healthy state", "--timeout=3m")
	f.tell("the Cluster is healthy in " + center)
}

// awaitPrimary waits for the restart with which the operator changes archive_mode after a promotion.
func (f *cnpgFleet) awaitPrimary(center string) {
	f.t.Helper()
	db := f.workloadDB(center)
	defer db.Close()
	f.eventually(center+" has the settings of a primary", func(ctx context.Context) (string, error) {
		var mode string
		if err := db.QueryRowContext(ctx, "SHOW archive_mode").Scan(&mode); err != nil || mode == "on" {
			return "", err
		}
		return "archive_mode is " + mode, nil
	})
	f.awaitHealthy(center)
}

func (f *cnpgFleet) awaitDataset(what string, reached func(*v1alpha1.Dataset) bool) (d *v1alpha1.Dataset) {
	f.t.Helper()
	f.eventually(what, func(ctx context.Context) (string, error) {
		d = &v1alpha1.Dataset{}
		api, err := f.API(cnpgHome)
		if err == nil {
			err = api.Get(ctx, client.ObjectKey{Namespace: "shop", Name: "orders"}, d)
		}
		if err != nil || reached(d) {
			return "", err
		}
		return fmt.Sprintf("it is %s at epoch %d: %+v", d.Status.Phase, d.Status.Epoch, d.Status.Members), nil
	})
	return d
}

func (f *cnpgFleet) awaitStreaming(primary, replica string) {
	f.t.Helper()
	f.awaitPrimary(primary)
	f.awaitDataset(replica+" streams from "+primary, func(d *v1alpha1.Dataset) bool {
		return d.Status.Phase == v1alpha1.DatasetSteady && stateIs(d, primary, v1alpha1.StateRunning) &&
			stateIs(d, replica, v1alpha1.StateStreaming) && memberOf(d, replica).HeldSince == nil
	})
}

func (f *cnpgFleet) as(person string, arguments ...string) {
	f.t.Helper()
	must(f.t)(f.Tripodctl(f.t.Context(), append(arguments, "--kubeconfig", person, "--hub", f.address(cnpgAway))...))
}

// finish waits until a run has ended, and requires its final phase.
func (f *cnpgFleet) finish(name string, want v1alpha1.RunPhase) {
	f.t.Helper()
	var run *v1alpha1.RecoveryRun
	f.eventually(name+" has ended", func(ctx context.Context) (_ string, err error) {
		if run, err = f.recoveryRun(ctx, name); err != nil || run.Status.Phase == v1alpha1.RunCompleted || run.Status.Phase == v1alpha1.RunAborted {
			return "", err
		}
		return fmt.Sprintf("it is %s: %s", run.Status.Phase, run.Status.Message), nil
	})
	for _, step := range run.Status.Steps {
		f.t.Logf("%s: %s", step.Name, step.Message)
	}
	if f.t.Logf("%s: %s %+v", name, run.Status.Message, run.Status.Measured); run.Status.Phase != want {
		f.t.Fatalf("run %s is %s, want %s", name, run.Status.Phase, want)
	}
}

func (f *cnpgFleet) explain() {
	if !f.t.Failed() {
		return
	}
	for _, center := range []string{cnpgHome, cnpgAway} {
		for _, command := range []string{"get pods,pvc,clusters.postgresql.cnpg.io -A", "-n shop events", "-n shop logs -l cnpg.io/cluster --tail=60",
			"-n cnpg-system logs deployment/cnpg-controller-manager --tail=30", "-n tripod-system logs -l app.kubernetes.io/name=tripod-agent --tail=20"} {
			out, err := f.Kubectl(context.WithoutCancel(f.t.Context()), nil,
				append(strings.Fields(command), "--context", lab.DirectContext(center), "--request-timeout=3s")...)
			f.t.Logf("%s: kubectl %s: %v\n%s", center, command, err, out)
		}
	}
}
