package takeover

import (
	"context"
	_ "embed"
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/internal/guardpod"
)

//go:embed standby.sh
var standbyScript string

// database is the running database, as preflight has found it.
type database struct {
	survey
	layout layout
	// container is its index in the pod template.
	container int
	// image is what every copy will run.
	image string
	// guardUser runs the guard and the database. It is nil if the guard runs as root.
	guardUser *guardpod.User
}

// preflight examines the running database, and records what would fail after the restart. It returns
// an error for a database that must not be restarted at all.
func (t *examination) preflight(ctx context.Context, set *appsv1.StatefulSet) (db database, err error) {
	var pod corev1.Pod
	noPod := t.clusters[t.Cluster].Get(ctx, t.pod(), &pod)
	if operator, evidence := operatorOf(set, &pod); operator != "" {
		return db, t.refuseOperator(operator, evidence)
	}
	if noPod != nil {
		return db, fmt.Errorf("cannot query the database: %w. Check that its pod is running", noPod)
	}
	if db.survey, db.container, err = t.surveyServer(ctx, set); err != nil {
		return db, err
	}
	s := storage{set: set, container: &set.Spec.Template.Spec.Containers[db.container]}
	if s.inspection, err = t.inspect(ctx, s.container, db.Data); err != nil {
		return db, err
	}
	if err := t.refuseEphemeral(s, db.survey); err != nil {
		return db, err
	}
	if operator, evidence := s.operator(); operator != "" {
		return db, t.refuseOperator(operator, evidence)
	}
	s.checkRunningPod(&pod, &t.findings)
	s.checkDataDirectory(&t.findings)
	t.checkHostPath(ctx, s)
	if db.layout, err = t.chooseLayout(ctx, s.inspection); err != nil {
		return db, err
	}
	if db.mysql != nil {
		t.preflightMySQL(&db, s.inspection)
	} else {
		s.checkPostgreSQLBinary(&t.findings)
		db.layout.pgBackRest = s.has("program", "pgbackrest") || strings.Contains(db.Strings["archive_command"], "pgbackrest")
		db.checkRestart(&t.findings)
		db.checkPaths(db.layout, &t.findings)
		db.noteArchiving(db.layout, &t.findings)
	}
	if t.guarded == nil {
		if db.guardUser, err = t.chooseUser(ctx, db, &set.Spec.Template.Spec, &pod.Spec); err != nil {
			return db, err
		}
	}
	if db.image = t.Image; db.image == "" && t.guarded == nil {
		db.image = pinnedImage(&pod, s.container, &t.findings)
	}
	t.sizeKiB = max(1, db.Bytes>>10)
	return db, nil
}

// recheck repeats the preflight for manifests that are in the hub already, unless the restart has begun.
// They may be old, or come from a version of tripodctl with fewer checks.
func (t *examination) recheck(ctx context.Context) error {
	var pod corev1.Pod
	if err := t.clusters[t.Cluster].Get(ctx, t.pod(), &pod); err != nil || !runsOriginal(&pod) {
		return client.IgnoreNotFound(err)
	}
	original, err := originalOf(t.guarded)
	if err != nil {
		return err
	}
	db, err := t.preflight(ctx, original)
	if err == nil && (db.layout.volume != t.layout.volume || db.layout.data != t.layout.data) {
		t.miss("the database's paths have changed since an earlier `tripodctl protect`, "+
			"from volume %s with data directory %s to volume %s with data directory %s. Run this command with --rollback, and start again",
			t.layout.volume, t.layout.data, db.layout.volume, db.layout.data)
	}
	if err == nil && db.layout.isMySQL() && db.layout.mysqlLayout != t.layout.mysqlLayout {
		t.miss("the database's binaries or the name of its binlog have changed since an earlier `tripodctl protect`. " +
			"Run this command with --rollback, and start again")
	}
	return err
}

// checkHostPath reports a database in a directory of its node, when the next pod may get another node.
func (t *examination) checkHostPath(ctx context.Context, s storage) {
	pod := podSpecOf(s.set)
	pinned := pod.NodeName != "" || len(pod.NodeSelector) > 0 || pod.Affinity != nil && pod.Affinity.NodeAffinity != nil
	if pinned || volumeNamed(pod, s.mountOf(s.first("data")).Name).HostPath == nil && volumeNamed(pod, s.mountOf(s.first("wal")).Name).HostPath == nil {
		return
	}
	var nodes corev1.NodeList
	if t.clusters[t.Cluster].List(ctx, &nodes, client.Limit(2)) == nil && len(nodes.Items) > 1 {
		t.miss("the database is on a hostPath, and its next pod may be scheduled to a node without the data. "+
			"Add a nodeSelector to the StatefulSet that matches only the current node in cluster %s", t.Cluster)
	}
}

// checkAdmission tries the guarded pod in a dry run. The standbys do not prove that the database's
// own cluster admits it, and a rollback needs the permission to create such a pod.
func (t *examination) checkAdmission(ctx context.Context, set *appsv1.StatefulSet) {
	pod := &corev1.Pod{Spec: *podSpecOf(set), ObjectMeta: metav1.ObjectMeta{
		Namespace: set.Namespace, GenerateName: set.Name + "-", Labels: set.Spec.Template.Labels, Annotations: set.Spec.Template.Annotations}}
	err := t.clusters[t.Cluster].Create(ctx, pod, client.DryRunAll)
	// A quota counts the running pod, which the new one replaces.
	if (apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err)) && !strings.Contains(err.Error(), "exceeded quota") {
		t.miss("cluster %s rejects the database's new pod (%v). The cluster must admit this pod. If it forbids root, see docs/non-root.md", t.Cluster, err)
	}
}

// checkStandbyVolumes fails when a standby's guard would refuse its first base backup.
func (t *execution) checkStandbyVolumes(ctx context.Context) error {
	for _, cluster := range t.To {
		// A guard can report to the hub before the kubelet accepts an exec into its container.
		notReady := func(err error) bool {
			return ctx.Err() == nil && strings.Contains(err.Error(), "unable to upgrade connection")
		}
		if err := retry.OnError(wait.Backoff{Steps: 30, Duration: time.Second}, notReady, func() error {
			_, err := t.script(ctx, cluster, standbyScript, t.layout.volume, fmt.Sprint(t.sizeKiB))
			return err
		}); err != nil {
			return fmt.Errorf("cannot check the standby's volume: %w", err)
		}
	}
	return nil
}
