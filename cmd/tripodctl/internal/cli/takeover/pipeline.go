package takeover

import (
	"context"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// readWebhook reads the admission webhook that lets a pipeline redeploy the original manifests.
func readWebhook(ctx context.Context, cluster client.Reader) error {
	return cluster.Get(ctx, client.ObjectKey{Name: "tripod-agent"}, &admissionv1.MutatingWebhookConfiguration{})
}

// notePipeline says what a redeployment will do. It assumes the agent's default manifest if the caller may not read these objects.
func (t *examination) notePipeline(ctx context.Context) {
	cluster := t.clusters[t.Cluster]
	switch {
	case apierrors.IsNotFound(cluster.Get(ctx, client.ObjectKey{Name: "tripod-agent-statefulsets"}, &admissionv1.ValidatingAdmissionPolicy{})):
		t.note("WARNING: Redeploying the original manifests in cluster %s would stop the database, because the agent's manifest there is outdated. "+
			"To upgrade it, run: tripodctl agent-manifest %[1]s --upgrade | kubectl apply -f -", t.Cluster)
	case apierrors.IsNotFound(readWebhook(ctx, cluster)):
		t.note("WARNING: Cluster %s will reject the original StatefulSet, because its agent lacks the permission set \"clusterroles\". "+
			"Remove the StatefulSet from your pipeline. See docs/pipelines.md.", t.Cluster)
	default:
		t.note("Your pipeline can keep deploying the original manifests, but cluster %s will reject changes to the StatefulSet. "+
			"Make those changes in the hub. See docs/pipelines.md.", t.Cluster)
	}
}
