package scenario

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/lab"
)

// S57: one of two stores is full, then refuses its keys, then stands still. Each time the policy
// names the store and the cause, and no backup in it is called good; the other store goes on.
// When the store is well again it gets a good backup by itself.
func TestS57AStoreIsFullRefusesOrIsSlow(t *testing.T) {
	f := fleet(t)
	p := deployPapers(t, f)
	const ballast = storeFolder + "/ballast"
	t.Cleanup(func() { f.inCenter(t, smallStore, "rm -f "+ballast) })
	f.inCenter(t, smallStore, "cat /dev/zero > "+ballast+"; test -s "+ballast)
	began := time.Now()
	noError(t, p.Protect(t.Context(), smallStore, remoteCenter))
	says(t, p.stored(t, "BackupsFail"), smallStore)
	p.backup(t, remoteCenter, began, v1alpha1.BackupTaken, v1alpha1.BackupChecking, v1alpha1.BackupGood)

	f.inject(t, fault.Fault{Kind: fault.Kill, Process: storeProcess, Center: smallStore})
	noError(t, f.startStore(t.Context(), smallStore, "other-keys"))
	f.inCenter(t, smallStore, "rm "+ballast)
	says(t, p.stored(t, "StoreUnavailable"), smallStore, "403")
	p.backup(t, remoteCenter, began, v1alpha1.BackupGood)
	shown := must(t)(f.Tripodctl(t.Context(), "backups", p.Name()))
	says(t, shown, "condition Stored=")
	if strings.Contains(shown, "condition Fresh=") || regexp.MustCompile(`(?m)^papers-`+smallStore+`\S+ +Good`).MatchString(shown) {
		t.Errorf("want a fresh backup in %s, and no good one in %s:\n%s", remoteCenter, smallStore, shown)
	}

	mended := time.Now()
	f.inject(t, fault.Fault{Kind: fault.Kill, Process: storeProcess, Center: smallStore})
	noError(t, f.startStore(t.Context(), smallStore, storeSecret))
	slow := p.backup(t, smallStore, mended, v1alpha1.BackupTaking)
	f.inject(t, fault.Fault{Kind: fault.Stop, Process: storeProcess, Center: smallStore})
	noError(t, f.Throughout(t.Context(), 20*time.Second, "a backup to a store that stands still is not taken", func(ctx context.Context) (string, error) {
		b, err := p.Kubectl(ctx, nil, "--context", "hub", "-n", p.Namespace, "get", "bpol/"+papers, "-o",
			fmt.Sprintf(`jsonpath={.status.backups[?(@.name==%q)].phase}`, slow.Name))
		return strings.NewReplacer("Taking", "", "Failed", "").Replace(b), err
	}))
	f.inject(t, fault.Fault{Kind: fault.Cont, Process: storeProcess, Center: smallStore})
	// Velero could not make its repository in the full store, and tries again only every five minutes.
	p.grace = 2 * 5 * time.Minute
	p.backup(t, smallStore, mended, v1alpha1.BackupGood)
	p.stored(t, "AsDeclared")
}

// S58: Velero dies in the middle of a backup, and the hub's leader while the next one is checked.
// The first is never called good, and is made up. A backup of rubbish fails its check. Nobody
// can delete a good one, no check leaves anything, and people's own backups go on beside it all.
func TestS58ABackupIsCutShort(t *testing.T) {
	f := fleet(t)
	p := deployPapers(t, f)
	own := "own-" + p.Namespace
	says(t, must(t)(f.Velero(t.Context(), papersHome, "backup", "create", own, "--include-namespaces", p.Namespace, "--storage-location", remoteCenter,
		"--include-resources", "deployments", "--wait")), "Completed")
	version := func() string {
		return must(t)(f.Kubectl(t.Context(), nil, "--context", lab.DirectContext(papersHome), "-n", "velero", "get",
			"backups.velero.io/"+own, "-o", "jsonpath={.metadata.resourceVersion}"))
	}
	before, began := version(), time.Now()

	noError(t, p.Protect(t.Context(), remoteCenter, papersHome))
	cut := p.backup(t, remoteCenter, began, v1alpha1.BackupTaking)
	inVelero := []string{"--context", lab.DirectContext(papersHome), "-n", "velero"}
	must(t)(f.Kubectl(t.Context(), nil,
		append(inVelero, "wait", "backups.velero.io/"+cut.Name, "--for=create", "--for=jsonpath={.status.phase}=InProgress", "--timeout=2m")...))
	must(t)(f.Kubectl(t.Context(), nil, append(inVelero, "delete", "pod", "-l", "deploy=velero", "--force", "--grace-period=0")...))
	if b := p.backup(t, remoteCenter, began, v1alpha1.BackupFailed, v1alpha1.BackupGood); b.Name != cut.Name || b.Phase != v1alpha1.BackupFailed {
		t.Fatalf("backup %s was cut short, and the first to end is %+v", cut.Name, b)
	}
	checked := p.backup(t, remoteCenter, began, v1alpha1.BackupChecking)
	f.killLeader(t)
	good := p.backup(t, remoteCenter, began, v1alpha1.BackupGood)
	if good.Name != checked.Name || good.CheckedIn == good.Cluster {
		t.Errorf("%s was being checked when the leader died, and the good one is %+v", checked.Name, good)
	}
	f.cannotDelete(t, good)
	leader := must(t)(f.Leader(t.Context()))
	age, err := f.gauge(t.Context(), leader, fmt.Sprintf(`tripod_backup_age_seconds{application=%q,namespace=%q,policy=%[1]q}`, papers, p.Namespace))
	if err != nil || age < 1 || age > time.Since(good.StartedAt.Time).Seconds() {
		t.Errorf("the metric of the age is %v, %v, for a backup of %v", age, err, good.StartedAt)
	}

	p.write(t, papersHome, "rubbish")
	bad := p.backup(t, remoteCenter, p.backUp(t), v1alpha1.BackupFailed, v1alpha1.BackupGood)
	says(t, bad.Message, "the Job that checks the restored data has failed", "exit code 1", "rubbish")
	_, err = f.Tripodctl(t.Context(), "restore", p.Name(), "--from", bad.Name, "--to", "north-2")
	saysError(t, err, bad.Name+` is in phase "Failed"`)
	says(t, must(t)(f.Tripodctl(t.Context(), "preflight", p.Name())), "BackupAge", good.StartedAt.UTC().Format(time.RFC3339))

	if now := version(); now != before {
		t.Errorf("people's own backup was written to: version %s, then %s", before, now)
	}
	says(t, must(t)(f.Velero(t.Context(), papersHome, "backup", "get")), own, good.Name)
	must(t)(f.Kubectl(t.Context(), nil, "--context", "hub", "-n", p.Namespace, "delete", "backuppolicy/"+papers))
	noError(t, f.awaitEvery(t.Context(), time.Second, 2*time.Minute, "no check has left anything", func(ctx context.Context) (string, error) {
		return f.Kubectl(ctx, nil, "--context", lab.DirectContext(good.CheckedIn), "get", "namespaces,restores.velero.io",
			"-A", "-l", "tripod.dev/backup-of="+p.Namespace, "-o", "name")
	}))
}

// cannotDelete tries to delete a backup's file for good, with the keys of the store's administrator.
func (f *Fleet) cannotDelete(t *testing.T, b v1alpha1.Backup) {
	t.Helper()
	key := fmt.Sprintf("backups/%s/%[1]s.tar.gz", b.Name)
	_, list, err := f.askStore(t.Context(), b.Store, http.MethodGet, storeBucket+"?versions=&prefix="+key, "")
	noError(t, err)
	version := regexp.MustCompile(`<VersionId>([^<]+)`).FindStringSubmatch(list)
	if version == nil {
		t.Fatalf("store %s has no %s: %s", b.Store, key, list)
	}
	status, answer, err := f.askStore(t.Context(), b.Store, http.MethodDelete, storeBucket+"/"+key+"?versionId="+version[1], "",
		"X-Amz-Bypass-Governance-Retention", "true")
	if noError(t, err); status < http.StatusBadRequest || !strings.Contains(strings.ToLower(answer), "lock") && !strings.Contains(answer, "WORM") {
		t.Errorf("the deletion of %s is answered with %d %s, want a refusal for its lock", key, status, answer)
	}
}

// S59: a mistake is written, and a backup from before it is restored. A cluster that holds somebody
// else's claim of that name is no target, and nothing is stopped for it. Restored where it runs,
// the application has the backup's lines alone, and its volume is kept aside. Restored elsewhere,
// with another storage class and a leader that dies, the old side has stopped first.
func TestS59ARestoreOntoWhatIsThere(t *testing.T) {
	f := fleet(t)
	p, approver, began := deployPapers(t, f), f.people(t, "bob")[0], time.Now()
	const target = "north-2"
	noError(t, p.Protect(t.Context(), remoteCenter, papersHome))
	occupant, _, _ := strings.Cut(papersInCluster, "---\napiVersion: apps/v1")
	noError(t, p.apply(t.Context(), lab.DirectContext(target), occupant))
	good := p.backup(t, remoteCenter, began, v1alpha1.BackupGood)
	p.write(t, papersHome, "mistake")

	run := f.order(t, "restore", p.Name(), "--from", good.Name, "--to", target)
	f.awaitRunReason(t, run, v1alpha1.RunPreflight, "NoTarget", "PersistentVolumeClaim "+p.Namespace+"/data", "velero.io/exclude-from-backup")
	must(t)(f.Tripodctl(t.Context(), "run", "abort", run))
	f.comesTo(t, run, v1alpha1.RunAborted)
	p.hold(t, papersHome, "first", "mistake")

	replaced := must(t)(p.In(t.Context(), papersHome, "get", "pvc/data", "-o", "jsonpath={.spec.volumeName}"))
	run = f.order(t, "restore", p.Name(), "--from", good.Name, "--to", papersHome)
	f.comesTo(t, run, v1alpha1.RunAwaitingApproval, good.Name)
	p.hold(t, papersHome, "first", "mistake")
	f.accept(t, run, approver)
	f.restored(t, run, good)
	p.hold(t, papersHome, "first")
	says(t, must(t)(p.In(t.Context(), papersHome, "get", "pv", "-l", "tripod.dev/set-aside="+p.Namespace)), replaced, "Retain")
	f.inCenter(t, papersHome, "grep -q mistake /var/lib/storage/pool/volumes/"+replaced+"/lines")

	must(t)(p.In(t.Context(), target, "delete", "pvc/data"))
	f.renameClass(t, target, "roomy")
	p.write(t, papersHome, "second mistake")
	run = f.order(t, "restore", p.Name(), "--from", good.Name, "--to", target)
	f.accept(t, run, approver)
	f.awaitRunTo(t, run, "restores", inPhase(v1alpha1.RunPromoting))
	if lines, err := askScribe(t.Context(), p.at(papersHome), ""); err == nil {
		t.Errorf("%s restores while %s still serves %q", target, papersHome, lines)
	}
	f.killLeader(t)
	f.restored(t, run, good)
	p.hold(t, target, "first")
	says(t, must(t)(p.In(t.Context(), target, "get", "pvc/data", "-o", "jsonpath={.spec.storageClassName}")), "roomy")
	_, err := p.In(t.Context(), papersHome, "run", "again", "--image", "tripod.dev/pause:dev")
	saysError(t, err, "tripod-fence")
}

// S59: replication has copied a mistake to every copy of a volume. The backup from before it is
// restored beside the application, which goes on.
func TestS59ARestoreBesideAReplicatedVolume(t *testing.T) {
	f := fleet(t)
	noError(t, f.AddVelero(t.Context()))
	const target = "north-2"
	p, approver, began := f.deployMirrored(t, papers, papersHome, target), f.people(t, "bob")[0], time.Now()
	scribe := net.JoinHostPort(f.address(papersHome), mirroredPort)
	must(t)(askScribe(t.Context(), scribe, "first"))
	must(t)(p.In(t.Context(), papersHome, "create", "rolebinding", "team", "--clusterrole", "edit", "--group", "team"))
	noError(t, p.Protect(t.Context(), remoteCenter, "absent"))
	good := p.backup(t, remoteCenter, began, v1alpha1.BackupGood)
	must(t)(askScribe(t.Context(), scribe, "mistake"))

	run := f.order(t, "restore", p.Name(), "--from", good.Name, "--to", target)
	f.comesTo(t, run, v1alpha1.RunAwaitingApproval, "alongside the application")
	must(t)(f.Tripodctl(t.Context(), "approve", run, "--kubeconfig", approver))
	message := f.awaitRunTo(t, run, "is completed", inPhase(v1alpha1.RunCompleted)).Status.Message
	t.Log(must(t)(f.Tripodctl(t.Context(), "run", run)))
	beside := Papers{Fleet: f, Namespace: regexp.MustCompile(p.Namespace + `-restored-\w+`).FindString(message)}
	t.Cleanup(func() { drop(t, f, lab.DirectContext(target), "namespace/"+beside.Namespace) })
	volume := must(t)(beside.In(t.Context(), target, "get", "pvc/data", "-o", "jsonpath={.spec.volumeName}", "--as", "ann", "--as-group", "team"))
	f.inCenter(t, target, `test "$(cat /var/lib/storage/pool/volumes/`+volume+`/lines)" = first`)
	says(t, must(t)(askScribe(t.Context(), scribe, "")), "first\nmistake\n")
	if verified, err := f.verifyEvidence(t.Context(), run); err != nil || !verified {
		t.Errorf("the evidence of %s: verified %t, %v", run, verified, err)
	}
}

// restored waits for the end of a restore, and reads what people are shown of it.
func (f *Fleet) restored(t *testing.T, run string, b v1alpha1.Backup) {
	t.Helper()
	f.awaitRunTo(t, run, "is completed", inPhase(v1alpha1.RunCompleted))
	shown := must(t)(f.Tripodctl(t.Context(), "run", run))
	t.Log(shown)
	says(t, shown, "Restore of", b.Name, string(v1alpha1.FenceAcknowledged), "s16:bob")
	if verified, err := f.verifyEvidence(t.Context(), run); err != nil || !verified {
		t.Errorf("the evidence of %s: verified %t, %v", run, verified, err)
	}
}

// renameClass has a cluster serve the class btrfs under another name, for the test.
func (f *Fleet) renameClass(t *testing.T, cluster, name string) {
	t.Helper()
	class := `{"apiVersion":"storage.k8s.io/v1","kind":"StorageClass","metadata":{"name":"` + name + `"},"provisioner":"btrfs.lab.tripod.dev"}`
	must(t)(f.Kubectl(t.Context(), strings.NewReader(class), "--context", lab.DirectContext(cluster), "apply", "-f", "-"))
	mapping := func(to string) {
		must(t)(f.Kubectl(context.WithoutCancel(t.Context()), nil, "--context", "hub", "patch", "cluster/"+cluster, "--type",
			"merge", "-p", `{"spec":{"storageClasses":`+to+`}}`))
	}
	mapping(`[{"name":"btrfs","local":"` + name + `"}]`)
	t.Cleanup(func() { mapping("null") })
}
