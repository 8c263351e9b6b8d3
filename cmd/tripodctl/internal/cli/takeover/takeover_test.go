package takeover

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"
)

var request = Request{Set: client.ObjectKey{Namespace: "shop", Name: "postgres"}, Cluster: "north-1", TLSSecret: "tls", GuardImage: "guard"}

func example(t *testing.T) (*appsv1.StatefulSet, survey) {
	t.Helper()
	manifests, err := os.ReadFile("../../../../../deploy/postgresql/plain.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var set appsv1.StatefulSet
	if err := yaml.UnmarshalStrict(manifests[bytes.LastIndex(manifests, []byte("---\n")):], &set); err != nil {
		t.Fatal(err)
	}
	return &set, survey{User: "999:999", Version: 150018, Port: 5432, Data: "/var/lib/postgresql/data",
		Rules:    "# remark\n\nlocal all all trust\nhost all all 127.0.0.1/32 trust\nhost all all all scram-sha-256 # by a@b\n",
		Settings: map[string]string{"work_mem": "8MB", "fsync": "off", "wal_level": "minimal", "search_path": `"$user", 'a'`}}
}

var equateEmpty = cmpopts.EquateEmpty()

func exampleDatabase(s survey) database {
	return database{survey: s, layout: layout{data: s.Data, dataMount: s.Data, volume: s.Data}}
}

func TestTheWayBackLeadsToTheSamePod(t *testing.T) {
	was, s := example(t)
	was.Spec.Template.Spec.Containers[0].Env = []corev1.EnvVar{{Name: "PGDATA", Value: s.Data}, {Name: pgBackRestDataVariable, Value: "$(PGDATA)"}}
	db := exampleDatabase(s)
	db.layout.pgBackRest, db.layout.walMount = true, "/wal"
	set := guarded(was, db, request)
	c := &set.Spec.Template.Spec.Containers[0]
	if want := []string{"--volume=/var/lib/postgresql/data", "--adopt=/var/lib/postgresql/data", "--user=999:999",
		"--port=5432"}; !slices.Equal(c.Command[2:], want) ||
		c.LivenessProbe != nil {
		t.Errorf("guarded: %+v", c)
	}
	if diff := cmp.Diff([]corev1.EnvVar{{Name: "PGDATA", Value: s.Data}, {Name: "TRIPOD_WAL_VOLUME", Value: "/wal"},
		{Name: "PGBACKREST_PG1_PATH", Value: s.Data + "/data"}, {Name: "PGBACKREST_PG1_SOCKET_PATH", Value: s.Data + "/run"}}, c.Env[2:]); diff != "" {
		t.Error(diff)
	}
	if got, want := needsOf(&set.Spec.Template.Spec), []need{{"Secret", "postgres"}, {"Secret", "tls"}}; !slices.Equal(got, want) {
		t.Errorf("the pod needs %v", got)
	}
	if err := Restore(set, c); err != nil {
		t.Fatal(err)
	}
	Forget(set)
	set.Spec.Template.Spec.InitContainers = nil // the removal's part
	if diff := cmp.Diff(was.Spec.Template, set.Spec.Template, equateEmpty); diff != "" || TookOver(set) {
		t.Error(diff)
	}
}

func TestSettingsAndRulesBecomeParameters(t *testing.T) {
	_, s := example(t)
	var f findings
	want := map[string]string{"postgresql.conf": "search_path = '\"$user\", ''a'''\nwork_mem = '8MB'\n",
		"pg_hba.conf": "local all all trust\nhost all all 127.0.0.1/32 trust\nhost all all all scram-sha-256 # by a@b\n"}
	if diff := cmp.Diff(want, s.parameters(&f)); diff != "" || len(f.missing) > 0 || !strings.Contains(f.notes[0], "fsync, wal_level") {
		t.Errorf("%s %+v", diff, f)
	}
}

func TestWhatIsMissingIsSaid(t *testing.T) {
	for words, change := range map[string]func(*appsv1.StatefulSet, *survey){
		"too old":                          func(_ *appsv1.StatefulSet, s *survey) { s.Version = 140012 },
		"is a standby":                     func(_ *appsv1.StatefulSet, s *survey) { s.Standby = true },
		"already has synchronous standbys": func(_ *appsv1.StatefulSet, s *survey) { s.Awaits = "other" },
		"tablespaces":                      func(_ *appsv1.StatefulSet, s *survey) { s.Tablespaces = []string{"fast"} },
		"--tls-secret":                     func(_ *appsv1.StatefulSet, s *survey) { s.TLS = true },
		"includes another file":            func(_ *appsv1.StatefulSet, s *survey) { s.Rules = "host all @admins all md5" },
		"without a password":               func(_ *appsv1.StatefulSet, s *survey) { s.Rules = "host all all 10.0.0.0/8 trust" },
		"exactly one pod":                  func(set *appsv1.StatefulSet, _ *survey) { set.Spec.Replicas = new(int32(2)) },
	} {
		set, s := example(t)
		change(set, &s)
		var taken Takeover
		s.check(taken.Request, &taken.findings)
		s.parameters(&taken.findings)
		taken.checkStatefulSet(set)
		if len(taken.missing) != 1 || !strings.Contains(taken.missing[0], words) {
			t.Errorf("want %q, got %q", words, taken.missing)
		}
	}
}

func TestTheVolumeIsNotWalkedAtEveryStart(t *testing.T) {
	for _, policy := range []*corev1.PodFSGroupChangePolicy{nil, new(corev1.FSGroupChangeAlways)} {
		was, s := example(t)
		was.Spec.Template.Spec.SecurityContext = &corev1.PodSecurityContext{FSGroup: new(int64(1001)), FSGroupChangePolicy: policy}
		if got := *guarded(was, exampleDatabase(s), request).Spec.Template.Spec.SecurityContext.FSGroupChangePolicy; got != corev1.FSGroupChangeOnRootMismatch {
			t.Errorf("fsGroupChangePolicy is %s", got)
		}
	}
}

func TestTheRunningDigestIsPinned(t *testing.T) {
	digest := "@sha256:" + strings.Repeat("ab", 32)
	for _, tc := range []struct{ image, imageID, want string }{
		{"postgres:17", "docker.io/library/postgres" + digest, "postgres:17" + digest},
		{"postgres", "docker-pullable://postgres" + digest, "postgres" + digest},
		{"registry.example:5000/db/postgres:17", "registry.example:5000/db/postgres" + digest, "registry.example:5000/db/postgres:17" + digest},
		{"postgres:17" + digest, "docker.io/library/postgres@sha256:" + strings.Repeat("cd", 32), "postgres:17" + digest},
		// An image that was loaded into the node has no digest that another cluster could pull.
		{"postgres:17", digest[1:], "postgres:17"},
		{"postgres:17", "docker.io/library/import-2025-01-01" + digest, "postgres:17"},
	} {
		c := corev1.Container{Name: "db", Image: tc.image}
		pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{c}},
			Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "db", ImageID: tc.imageID}}}}
		var f findings
		if got := pinnedImage(pod, &c, &f); got != tc.want || strings.Contains(strings.Join(f.notes, ""), "not pinned") == strings.Contains(got, "@") {
			t.Errorf("%s running as %s: got %s, %q", tc.image, tc.imageID, got, f.notes)
		}
	}
}

func TestAnOperatorIsRefusedWithANextStep(t *testing.T) {
	for operator, change := range map[string]func(*appsv1.StatefulSet, *corev1.Pod){
		"Zalando":           func(set *appsv1.StatefulSet, _ *corev1.Pod) { set.Labels = map[string]string{"application": "spilo"} },
		"spilo-role=master": func(_ *appsv1.StatefulSet, pod *corev1.Pod) { pod.Labels = map[string]string{"spilo-role": "master"} },
		"awx-operator": func(set *appsv1.StatefulSet, _ *corev1.Pod) {
			set.Labels = map[string]string{"app.kubernetes.io/managed-by": "awx-operator"}
		},
		"PostgresCluster db": func(set *appsv1.StatefulSet, _ *corev1.Pod) {
			set.OwnerReferences = []metav1.OwnerReference{{Kind: "PostgresCluster", Name: "db"}}
		},
		"Patroni": func(set *appsv1.StatefulSet, _ *corev1.Pod) {
			set.Spec.Template.Spec.Containers[0].Env = []corev1.EnvVar{{Name: "PATRONI_SCOPE"}}
		},
	} {
		set, _ := example(t)
		pod := podOf(set)
		change(set, pod)
		taken := newTakeover(request, connections{clusters: map[string]client.Client{request.Cluster: fakeClient(t, pod)}})
		if _, err := taken.preflight(t.Context(), set); err == nil || !strings.Contains(err.Error(), operator) || !strings.Contains(err.Error(), migrationAdvice) {
			t.Errorf("%s: %v", operator, err)
		}
	}
}

func TestADatabaseWithoutAStatefulSetGetsANextStep(t *testing.T) {
	for kind, o := range map[string]client.Object{
		"CloudNativePG": &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "postgres-1", Labels: map[string]string{"cnpg.io/cluster": "postgres"}}},
		"Deployment":    &appsv1.Deployment{ObjectMeta: request.named("postgres")},
	} {
		api := fakeClient(t, o)
		taken := newTakeover(request, connections{clusters: map[string]client.Client{request.Cluster: api}})
		if err := taken.explainMissing(t.Context(), api.Get(t.Context(), request.Set, &appsv1.StatefulSet{})); !strings.Contains(err.Error(), kind) ||
			!strings.Contains(err.Error(), migrationAdvice) {
			t.Errorf("%s: %v", kind, err)
		}
	}
}
