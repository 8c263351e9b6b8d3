package takeover

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"
)

var request = Request{Set: client.ObjectKey{Namespace: "shop", Name: "postgres"}, TLSSecret: "tls", GuardImage: "guard"}

func example(t *testing.T) (*appsv1.StatefulSet, survey) {
	t.Helper()
	manifests, err := os.ReadFile("../../../deploy/postgresql/plain.yaml")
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

func TestTheWayBackLeadsToTheSamePod(t *testing.T) {
	was, s := example(t)
	var f findings
	set := guarded(was, 0, s, request, &f)
	c := &set.Spec.Template.Spec.Containers[0]
	if want := []string{"--volume=/var/lib/postgresql/data", "--adopt=/var/lib/postgresql/data", "--user=999:999", "--port=5432"}; !slices.Equal(c.Command[2:], want) ||
		c.LivenessProbe != nil || len(f.missing) > 0 {
		t.Errorf("guarded: %+v; missing: %v", c, f.missing)
	}
	if got, want := needsOf(&set.Spec.Template.Spec), []need{{"ConfigMap", "entrypoint"}, {"Secret", "postgres"}, {"Secret", "tls"}}; !slices.Equal(got, want) {
		t.Errorf("the pod needs %v", got)
	}
	if err := Restore(set, c); err != nil {
		t.Fatal(err)
	}
	Forget(set)
	set.Spec.Template.Spec.InitContainers = nil // the removal's part
	if diff := cmp.Diff(was.Spec.Template, set.Spec.Template); diff != "" || TookOver(set) {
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
		"too old":            func(_ *appsv1.StatefulSet, s *survey) { s.Version = 140012 },
		"is a standby":       func(_ *appsv1.StatefulSet, s *survey) { s.Standby = true },
		"standbys of its":    func(_ *appsv1.StatefulSet, s *survey) { s.Awaits = "other" },
		"tablespaces":        func(_ *appsv1.StatefulSet, s *survey) { s.Tablespaces = []string{"fast"} },
		"--tls-secret":       func(_ *appsv1.StatefulSet, s *survey) { s.TLS = true },
		"names another file": func(_ *appsv1.StatefulSet, s *survey) { s.Rules = "host all @admins all md5" },
		"without a password": func(_ *appsv1.StatefulSet, s *survey) { s.Rules = "host all all 10.0.0.0/8 trust" },
		"neither on a claim": func(set *appsv1.StatefulSet, _ *survey) { set.Spec.VolumeClaimTemplates = nil },
		"the one pod":        func(set *appsv1.StatefulSet, _ *survey) { set.Spec.Replicas = new(int32(2)) },
		"mounted inside": func(set *appsv1.StatefulSet, s *survey) {
			c := &set.Spec.Template.Spec.Containers[0]
			c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{MountPath: s.Data + "/postgresql.conf"})
		},
	} {
		set, s := example(t)
		change(set, &s)
		var taken Takeover
		s.check(taken.Request, &taken.findings)
		s.parameters(&taken.findings)
		taken.checkOwners(set)
		guarded(set, 0, s, request, &taken.findings)
		if len(taken.missing) != 1 || !strings.Contains(taken.missing[0], words) {
			t.Errorf("want %q, got %q", words, taken.missing)
		}
	}
}
