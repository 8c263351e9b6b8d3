package controller

import (
	"cmp"
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	psa "k8s.io/pod-security-admission/api"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/backup/velero"
	"tripod.dev/tripod/internal/controller/kinds"
)

// RestoreBeside has a cluster restore a backup next to its application. It returns when that has
// ended, or with a pending report when ctx has.
func (c Config) RestoreBeside(ctx context.Context, cluster string, b velero.Beside) (last backup.Report) {
	clusters := newClusters(c)
	defer clusters.close()
	hub, err := kinds.NewClient(c.RESTConfig)
	var namespace corev1.Namespace
	if err == nil {
		err = hub.Get(ctx, client.ObjectKey{Name: b.Namespace}, &namespace)
	}
	b.Restricted = restricted(&namespace)
	there, unmade := clusters.of(cluster)
	if err := cmp.Or(err, unmade); err != nil {
		return backup.Report{Message: err.Error()}
	}
	ticker := time.NewTicker(busyEvery)
	defer ticker.Stop()
	for {
		report, err := there.RestoreBeside(ctx, b)
		switch {
		case err == nil && report.Outcome != backup.Pending:
			return report
		case err == nil:
			last = report
		case ctx.Err() == nil:
			last = unasked(cluster, err)
		}
		select {
		case <-ctx.Done():
			return last
		case <-ticker.C:
		}
	}
}

func restricted(namespace *corev1.Namespace) bool {
	return namespace.Labels[psa.EnforceLevelLabel] == string(psa.LevelRestricted)
}
