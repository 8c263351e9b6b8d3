package access

import (
	"encoding/json"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/sidecar"
)

const (
	archiving = `spec: {application: db, schedules: [{cron: "@daily", keepHours: 48}], stores: [a, b], continuous: {keySecret: key}}`
	guarded   = `spec: {updateStrategy: {type: OnDelete}, selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {
		volumes: [{name: v, emptyDir: {}}, {name: db, secret: {secretName: db-credentials}}, {name: guard, secret: {secretName: tripod-guard-db}}],
		initContainers: [{name: guard, image: "guard:1", args: [install], volumeMounts: [{name: v, mountPath: /tripod}]}],
		containers: [{name: db, image: db, command: [/tripod/tripod-guard, run, --volume=/tripod],
			volumeMounts: [{name: v, mountPath: /tripod}, {name: db, mountPath: /etc/tripod-db}]}]}}}`
	store = `stringData: {endpoint: "https://127.0.0.1:9000", bucket: b, accessKeyID: a, secretAccessKey: store-password}`
)

func (f *fleet) archivingReachesItsReplicas(t *testing.T) {
	const policy, config, egress = "BackupPolicy kept/db", "Secret kept/tripod-archiver-db", "NetworkPolicy kept/tripod-archiver-db"
	team, ctx := f.team(t, "kept"), t.Context()
	f.archivingIsValidated(t, team)
	team.creates(t, manifest("Secret kept/db-credentials", "stringData: {password: db}"), manifest("Placement kept/db", placing("Secret", "db-credentials")))
	f.north.awaits(t, "Secret kept/db-credentials", there)
	f.north.creates(t, manifest("StatefulSet kept/db", guarded))
	team.creates(t, manifest("Dataset kept/db", database), manifest("Application kept/db", "spec: {datasets: [db]}"),
		manifest("Secret kept/a", store), manifest("Secret kept/b", store),
		manifest(policy, strings.Replace(archiving, "keySecret: key", "keySecret: key, egressCIDRs: [127.0.0.1/32]", 1)))
	team.awaits(t, policy, `"reason":"InvalidSecret"`)
	team.tripodctl(t, 1, "archive-key kept/key")
	printed := team.tripodctl(t, 0, "archive-key kept/key --create")
	if again := team.tripodctl(t, 0, "archive-key kept/key --create"); again != printed {
		t.Error("a second --create has replaced the key")
	}
	key, err := archive.ParseKey([]byte(printed))
	must(t, err)

	var secret corev1.Secret
	var got archive.Config
	must(t, json.Unmarshal([]byte(f.north.awaits(t, config, there)), &secret))
	must(t, json.Unmarshal(secret.Data[sidecar.ConfigKey], &got))
	if got.Key != key || len(got.Stores) != 2 || got.Window.Hours() != 336 || got.MaxLag.Seconds() != 30 || got.LogBudget == 0 {
		t.Errorf("the configuration is %+v", got)
	}
	contains(t, got.Description.Manifests, "kind: Dataset", "kind: StatefulSet", "archiver:1", "password: ZGI=")
	if strings.Count(got.Description.Manifests, "kind: Secret") != 1 {
		t.Errorf("the manifests hold more than the database's credentials:\n%s", got.Description.Manifests)
	}
	contains(t, team.awaits(t, policy, key.Recipient()), `"reason":"OneRegion"`)
	f.north.lacks(t, egress) // It would block the database's other connections.
	f.north.creates(t, manifest("NetworkPolicy kept/deny", "spec: {podSelector: {}, policyTypes: [Egress]}"))
	must(t, team.patch(ctx, policy, "spec: {continuous: {windowHours: 24}}"))
	contains(t, f.north.awaits(t, egress, there), "127.0.0.1/32", `"port":9000`)
	team.creates(t, manifest(policy+"2", archiving))
	team.awaits(t, policy+"2", `"reason":"DuplicatePolicy"`)
	contains(t, team.tripodctl(t, 2, "backups kept/db"), "RESTORABLE")
	contains(t, team.tripodctl(t, 2, "apps"), "docs/archiving.md")

	must(t, team.delete(ctx, policy+"2"))
	must(t, team.delete(ctx, policy))
	f.north.awaits(t, egress, gone)
	f.north.awaits(t, config, gone)
}

func (f *fleet) archivingIsValidated(t *testing.T, team *actor) {
	ctx := t.Context()
	for _, spec := range []string{
		strings.Replace(archiving, ", continuous: {keySecret: key}", "", 1),
		strings.Replace(backingUp, "maxAgeSeconds: 90000, ", "", 1),
		strings.Replace(archiving, "continuous:", "hooks: [{name: a, pods: {a: b}, before: [a]}], continuous:", 1),
	} {
		if err := team.onTrial().create(ctx, manifest("BackupPolicy kept/invalid", spec)); !apierrors.IsInvalid(err) {
			t.Errorf("%s: got %v", spec, err)
		}
	}
	for field, value := range map[string]string{"logBudget": "1Mi", "egressCIDRs": "[s3.test]", "checkCron": "never"} {
		refused(t, team.onTrial().create(ctx, manifest("BackupPolicy kept/invalid", strings.Replace(archiving, "keySecret: key", "keySecret: key, "+field+": "+value, 1))), field)
	}
	team.creates(t, manifest("BackupPolicy kept/velero", backingUp))
	if err := team.patch(ctx, "BackupPolicy kept/velero", "spec: {continuous: {keySecret: key}}"); !apierrors.IsInvalid(err) {
		t.Errorf("a change of the mode: got %v", err)
	}
	must(t, team.delete(ctx, "BackupPolicy kept/velero"))

	const policies = "{apiGroups: [tripod.dev], resources: [backuppolicies], verbs: [create]}"
	f.root.creates(t, grant("kept", "no-secrets", policies, "{apiGroups: [apps], resources: [statefulsets], verbs: [patch]}")...)
	f.root.creates(t, grant("kept", "no-statefulsets", policies, "{apiGroups: [''], resources: [secrets], verbs: [get]}")...)
	f.root.creates(t, manifest("Namespace approved", "", "annotations: {"+v1alpha1.AnnotationRequiredApprovals+": '1'}"),
		binding("approved", "kept", "admin", "kept"))
	f.root.rightsHold(t)
	refused(t, f.person(t, "no-secrets").create(ctx, manifest("BackupPolicy kept/db", archiving)), "secrets")
	refused(t, f.person(t, "no-statefulsets").create(ctx, manifest("BackupPolicy kept/db", archiving)), "statefulsets")
	refused(t, team.onTrial().create(ctx, manifest("BackupPolicy approved/db", archiving)), v1alpha1.AnnotationRequiredApprovals)
}
