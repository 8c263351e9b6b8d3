package inspection

import (
	"fmt"
	"path"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/inspection/prober"
)

// signInTargets has a probe for every replica, because each may become the primary. A standby has the primary's accounts
// and rules, but sees the client at another address.
func (a application) signInTargets() (targets []prober.Target) {
	for _, s := range a.Spec.Inspection.SignIns {
		for _, d := range a.datasets {
			if d.Name != s.Dataset {
				continue
			}
			for _, m := range d.Spec.Members {
				target := prober.Target{Probe: v1alpha1.InspectSignIn, Name: s.Name + "/" + m.Cluster,
					Account: &prober.Account{Name: s.Name, User: s.User, Database: s.Database}}
				if m.Address != "" {
					target.Addresses = []string{d.Spec.Driver + "://" + m.Address}
				}
				targets = append(targets, target)
			}
		}
	}
	return targets
}

// mountPasswords gives a prober the cluster's own copy of each password. The volumes are optional, so that a missing
// Secret fails only its own probes.
func mountPasswords(pod *corev1.PodSpec, signIns []v1alpha1.DatabaseSignIn) {
	for i, s := range signIns {
		name := fmt.Sprint("sign-in-", i)
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: name, VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{
			SecretName: s.PasswordSecret, Optional: new(true), Items: []corev1.KeyToPath{{Key: s.PasswordKey, Path: prober.PasswordFile}}}}})
		pod.Containers[0].VolumeMounts = append(pod.Containers[0].VolumeMounts,
			corev1.VolumeMount{Name: name, MountPath: path.Join(prober.PasswordDirectory, s.Name), ReadOnly: true})
	}
}
