package drill

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/internal/guardpod"
	"tripod.dev/tripod/test/restricted"
)

func TestTheDrillOfARestrictedStandbyIsRestricted(t *testing.T) {
	set := &appsv1.StatefulSet{}
	standby := &set.Spec.Template.Spec
	*standby = corev1.PodSpec{InitContainers: []corev1.Container{{Name: "guard", VolumeMounts: []corev1.VolumeMount{{Name: "program"}}}},
		Containers:      []corev1.Container{{Name: "database"}},
		SecurityContext: &corev1.PodSecurityContext{SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}}}
	guardpod.Restrict(standby, &standby.InitContainers[0], guardpod.User{Assigned: true})
	guardpod.Restrict(standby, &standby.Containers[0], guardpod.User{Assigned: true})
	guardpod.MountPasswd(&standby.Containers[0], "program")
	pod, err := podOf(order, set)
	if err != nil {
		t.Fatal(err)
	}
	d := &applicationDrill{Order: order, standby: set, database: pod}
	d.gate = d.guardContainer("isolation", "isolation")
	serving, _ := d.servingPod()
	for _, p := range []*corev1.Pod{pod, serving, d.guardPod(roleIsolated, d.guardContainer("probe", "probe"))} {
		restricted.Require(t, p.Name, &p.Spec)
		for _, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
			if uid := guardpod.RunAsUser(&p.Spec, c.Name); uid != nil {
				t.Errorf("container %s has the fixed UID %d, which OpenShift would reject", c.Name, *uid)
			}
		}
	}
	unreadable := func(v corev1.Volume) bool { return v.Secret != nil && *v.Secret.DefaultMode&0o004 == 0 }
	if !slices.ContainsFunc(pod.Spec.Containers[0].VolumeMounts, guardpod.IsPasswdMount) || slices.ContainsFunc(pod.Spec.Volumes, unreadable) {
		t.Errorf("the drill's user has no name, or cannot read the credentials: %v", pod.Spec)
	}
}
