package takeover

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/internal/guardpod"
	"tripod.dev/tripod/test/restricted"
)

func TestTheGuardRunsWithoutRootWhereTheVolumeAllows(t *testing.T) {
	fsGroup := &corev1.PodSecurityContext{FSGroup: new(int64(2000))}
	assigned := &corev1.PodSecurityContext{FSGroup: new(int64(2000)), RunAsUser: new(int64(2000))}
	for name, tc := range map[string]struct {
		output            string
		template, running *corev1.PodSecurityContext
		want              *guardpod.User
	}{
		"a non-root user owns the volume": {output: "user 1001:0\ndirectory 1001 0 700", want: &guardpod.User{UID: 1001}},
		"the platform assigns the UID": {output: "user 2000:0\ngroup 0\ngroup 2000\ndirectory 0 2000 2770", running: assigned,
			want: &guardpod.User{UID: 2000, Assigned: true}},
		"the template sets the UID": {output: "user 2000:0\ngroup 2000\ndirectory 0 2000 2770", template: assigned, running: assigned,
			want: &guardpod.User{UID: 2000}},
		"the image starts as root, with fsGroup": {output: "user 0:0\ndirectory 0 2000 2770", template: fsGroup, running: fsGroup,
			want: &guardpod.User{UID: 999, GID: 999}},
		"the image starts as root, without fsGroup": {output: "user 0:0\ndirectory 999 999 700"},
		"the storage ignores fsGroup":               {output: "user 0:0\ndirectory 999 0 700", template: fsGroup, running: fsGroup},
		"only another group can write":              {output: "user 1001:1001\ngroup 1001\ndirectory 0 0 775"},
		"the image has no id command":               {output: "user :\ndirectory 0 0 777"},
	} {
		set, s := example(t)
		template, running := &set.Spec.Template.Spec, set.Spec.Template.Spec.DeepCopy()
		template.SecurityContext, running.SecurityContext = tc.template, tc.running
		got, obstacle := nonRootUser(parseInspection([]byte(tc.output)), exampleDatabase(s), template, running)
		if diff := cmp.Diff(tc.want, got); diff != "" || (obstacle == "") != (got != nil) {
			t.Errorf("%s: %s %s", name, obstacle, diff)
		}
	}
}

func TestPodsWithoutRootAreRestricted(t *testing.T) {
	for _, user := range []guardpod.User{{UID: 999, GID: 999}, {UID: 1000680000, Assigned: true}} {
		was, s := example(t)
		was.Spec.Template.Spec.Containers[0].SecurityContext = &corev1.SecurityContext{ReadOnlyRootFilesystem: new(true)}
		db := exampleDatabase(s)
		db.guardUser = &user
		taken := rollback{&examination{connections: connections{Request: &request}, guarded: guarded(was, db, request), layout: db.layout, container: "postgres"}}
		release, err := taken.releasePod(was)
		if err != nil {
			t.Fatal(err)
		}
		if slices.ContainsFunc(release.Spec.InitContainers[0].VolumeMounts, guardpod.IsPasswdMount) {
			t.Error("the probe mounts the passwd file before that file exists")
		}
		for _, pod := range []*corev1.PodSpec{podSpecOf(taken.guarded), &release.Spec} {
			restricted.Require(t, "the guarded pod or the rollback's pod", pod)
			for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
				if (guardpod.RunAsUser(pod, c.Name) == nil) != user.Assigned || !*c.SecurityContext.ReadOnlyRootFilesystem {
					t.Errorf("container %s of %+v has %v", c.Name, user, c.SecurityContext)
				}
			}
		}
	}
}

func TestAGuardWithRootKeepsAReadOnlyRootFileSystem(t *testing.T) {
	was, s := example(t)
	was.Spec.Template.Spec.Containers[0].SecurityContext = &corev1.SecurityContext{ReadOnlyRootFilesystem: new(true)}
	c := guarded(was, exampleDatabase(s), request).Spec.Template.Spec.Containers[0]
	if !*c.SecurityContext.ReadOnlyRootFilesystem || !slices.ContainsFunc(c.VolumeMounts, guardpod.IsPasswdMount) {
		t.Errorf("the container has %v and %v", c.SecurityContext, c.VolumeMounts)
	}
}
