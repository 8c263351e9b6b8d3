package scenario

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/lab"
)

// The papers are an application that moves by restore: a scribe with one volume, deployed
// straight into north-1. Its hook copies its file for the moment of the snapshot, and its
// check wants that copy, without a line "rubbish".
const (
	papers     = "papers"
	papersHome = "north-1"
	papersPort = "7810"
	// backupWithin is how long anything with a backup may take. Velero alone needs up to a
	// minute to find one that another cluster has taken.
	backupWithin = 4 * time.Minute

	papersInCluster = `
apiVersion: v1
kind: Namespace
metadata: {name: NAMESPACE, labels: {tripod.dev/hub-namespace: "true"}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: NAMESPACE}
spec: {storageClassName: btrfs, accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: scribe, namespace: NAMESPACE}
spec:
  selector: {matchLabels: {app: scribe}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: scribe}}
    spec:
      hostNetwork: true
      terminationGracePeriodSeconds: 1
      securityContext: {runAsUser: 0}
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
      containers:
      - name: scribe
        image: tripod.dev/scribe:dev
        args: ["--listen=:` + papersPort + `", /data]
        volumeMounts: &data [{name: data, mountPath: /data}]
        readinessProbe: {tcpSocket: {port: ` + papersPort + `}, periodSeconds: 1}
      - {name: tools, image: "tripod.dev/postgresql:15", command: [sleep, infinity], volumeMounts: *data}
`
	papersInHub = `
apiVersion: v1
kind: Namespace
metadata: {name: NAMESPACE}
---
apiVersion: tripod.dev/v1alpha1
kind: Dataset
metadata: {name: papers, namespace: NAMESPACE, annotations: {tripod.dev/retire: "true"}}
spec: {driver: velero, protection: Asynchronous, members: [{cluster: north-1}, {cluster: north-2}, {cluster: south-1}]}
---
apiVersion: tripod.dev/v1alpha1
kind: Application
metadata: {name: papers, namespace: NAMESPACE}
spec: {datasets: [papers], failover: {holdSeconds: 1}}
`
	papersPolicy = `
apiVersion: tripod.dev/v1alpha1
kind: BackupPolicy
metadata: {name: papers, namespace: NAMESPACE}
spec:
  application: papers
  schedules: [{cron: "0 3 29 2 *", keepHours: 24}]
  stores: [%s]
  maxAgeSeconds: 3600
  hooks:
  - {name: copy, pods: {app: scribe}, container: tools, before: [cp, /data/lines, /data/still], after: [rm, /data/still]}
  check:
    clusters: [south-1, north-2]
    image: tripod.dev/postgresql:15
    runAsUser: 0
    command: [sh, -ec, "test -s /claims/data/still; ! grep rubbish /claims/data/still"]
`
)

// Papers are the papers in a namespace of their own: a cluster remembers the epochs of a dataset.
type Papers struct {
	*Fleet
	Namespace string
	// grace is added to the time that a wait for the policy may take.
	grace time.Duration
	// told are the states of backups that were printed.
	told map[string]bool
}

// DeployPapers returns when the papers serve in north-1. They have no policy yet.
func (f *Fleet) DeployPapers(ctx context.Context) (Papers, error) {
	p := Papers{Fleet: f, Namespace: fmt.Sprint(papers, "-", time.Now().Unix()%1e6), told: map[string]bool{}}
	if err := p.apply(ctx, lab.DirectContext(papersHome), papersInCluster); err != nil {
		return p, err
	}
	if _, err := p.In(ctx, papersHome, "rollout", "status", "deployment/scribe", "--timeout=3m"); err != nil {
		return p, err
	}
	if err := p.apply(ctx, "hub", papersInHub); err != nil {
		return p, err
	}
	_, err := f.Kubectl(ctx, nil, "--context", "hub", "-n", p.Namespace, "wait", "application/"+papers, "--for=condition=Available", "--timeout=1m")
	return p, err
}

// Name is NAMESPACE/APPLICATION.
func (p Papers) Name() string { return p.Namespace + "/" + papers }

func (p Papers) apply(ctx context.Context, where, manifest string) error {
	_, err := p.Kubectl(ctx, strings.NewReader(strings.ReplaceAll(manifest, "NAMESPACE", p.Namespace)), "--context", where, "apply", "--server-side", "-f", "-")
	return err
}

// In runs kubectl in the papers' namespace of a center.
func (p Papers) In(ctx context.Context, center string, arguments ...string) (string, error) {
	return p.Kubectl(ctx, nil, append([]string{"--context", lab.DirectContext(center), "-n", p.Namespace}, arguments...)...)
}

// Protect has the papers backed up to the stores of some centers: once now, and then on request.
func (p Papers) Protect(ctx context.Context, stores ...string) error {
	return p.apply(ctx, "hub", fmt.Sprintf(papersPolicy, strings.Join(stores, ", ")))
}

// AwaitPolicy returns the policy when missing is false of it. It tells each change of a backup.
func (p Papers) AwaitPolicy(ctx context.Context, what string, missing func(*v1alpha1.BackupPolicy) bool) (*v1alpha1.BackupPolicy, error) {
	policy := &v1alpha1.BackupPolicy{}
	err := p.awaitEvery(ctx, 3*poll, backupWithin+p.grace, what, func(ctx context.Context) (string, error) {
		api, err := p.API()
		if *policy = (v1alpha1.BackupPolicy{}); err == nil {
			err = api.Get(ctx, client.ObjectKey{Namespace: p.Namespace, Name: papers}, policy)
		}
		for _, b := range policy.Status.Backups {
			if line := fmt.Sprintf("%s is %s %s", b.Name, b.Phase, b.Message); !p.told[line] {
				p.told[line] = true
				p.tell(line)
			}
		}
		if err == nil && missing(policy) {
			return fmt.Sprintf("%+v", policy.Status), nil
		}
		return "", err
	})
	return policy, err
}

// AwaitBackup returns the first backup of a store that was begun since some time and is in one of the phases.
func (p Papers) AwaitBackup(ctx context.Context, store string, since time.Time, phases ...v1alpha1.BackupPhase) (v1alpha1.Backup, error) {
	wanted := func(b v1alpha1.Backup) bool {
		return b.Store == store && !b.StartedAt.Time.Before(since.Truncate(time.Second)) && slices.Contains(phases, b.Phase)
	}
	policy, err := p.AwaitPolicy(ctx, fmt.Sprintf("a backup in store %s is %v", store, phases), func(policy *v1alpha1.BackupPolicy) bool {
		return !slices.ContainsFunc(policy.Status.Backups, wanted)
	})
	if err != nil {
		return v1alpha1.Backup{}, err
	}
	return policy.Status.Backups[slices.IndexFunc(policy.Status.Backups, wanted)], nil
}
