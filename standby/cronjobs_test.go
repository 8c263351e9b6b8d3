package standby

import (
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestStartGates(t *testing.T) {
	const settle, suspendsJobs, declared = "CronJob settle", "spec.jobTemplate.spec.suspend", "spec: {jobTemplate: {spec: {parallelism: 1}}}"
	deploy := func(f *fleet, mode v1alpha1.CronJobMode, body string) {
		f.app.Spec.Standby.CronJobs = mode
		f.put("a", settle, body)
		f.settle()
	}
	run(t, map[string]func(*fleet){
		"the original and its copy are gated, also after a move": func(f *fleet) {
			deploy(f, v1alpha1.CronJobsAtMostOnce, declared)
			f.has("a", settle, "spec.jobTemplate.spec", "{parallelism: 1, suspend: true}")
			f.has("a", settle, "spec.suspend", "null")
			f.annotated("a", settle, v1alpha1.AnnotationStandby, "")
			f.move("b")
			f.has("b", settle, "spec.suspend", "null")
			for _, cluster := range []string{"a", "b"} {
				f.has(cluster, settle, suspendsJobs, "true")
			}
		},
		"an older application is warned and not changed": func(f *fleet) {
			deploy(f, "", declared)
			f.has("a", settle, suspendsJobs, "null")
			f.says(checkCronJobs, "spec.standby.cronJobs")
			f.says(v1alpha1.ConditionStandbyReady, "True")
		},
		"PerCluster removes the gate": func(f *fleet) {
			deploy(f, v1alpha1.CronJobsAtMostOnce, declared)
			f.app.Spec.Standby.CronJobs = v1alpha1.CronJobsPerCluster
			f.settle()
			for _, cluster := range []string{"a", "b"} {
				f.has(cluster, settle, suspendsJobs, "null")
				f.has(cluster, settle, "metadata.labels", "{app: shop}")
			}
		},
		"a CronJob that is no longer selected loses the gate": func(f *fleet) {
			deploy(f, v1alpha1.CronJobsAtMostOnce, declared)
			o := f.clusters["a"].Objects[keyNamed(settle)].DeepCopy()
			o.SetLabels(map[string]string{v1alpha1.LabelStartGate: "closed"})
			f.store("a", keyNamed(settle), o)
			f.settle()
			f.has("a", settle, suspendsJobs, "null")
		},
		"Jobs that another controller resumes are left to it": func(f *fleet) {
			deploy(f, v1alpha1.CronJobsAtMostOnce, "spec: {jobTemplate: {spec: {suspend: true}}}")
			f.has("a", settle, "metadata.labels", "{app: shop}")
			f.says(checkCronJobs, "spec.jobTemplate")
		},
	})
}
