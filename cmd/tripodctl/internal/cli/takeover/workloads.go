package takeover

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// workload is a Deployment, StatefulSet, DaemonSet or CronJob.
type workload struct {
	client.Object
	apiVersion, kind string
	template         corev1.PodTemplateSpec
	running          bool
	// configuration is the text in which the pods may name a host. It includes Secrets, so it is never printed.
	configuration string
}

func (w workload) String() string { return strings.ToLower(w.kind) + "/" + w.GetName() }

// listWorkloads returns the workloads of a database's namespace, without the database.
func listWorkloads(ctx context.Context, api client.Client, database client.ObjectKey) (all []workload, _ error) {
	var deployments appsv1.DeploymentList
	var sets appsv1.StatefulSetList
	var daemons appsv1.DaemonSetList
	var jobs batchv1.CronJobList
	in := client.InNamespace(database.Namespace)
	err := errors.Join(api.List(ctx, &deployments, in), api.List(ctx, &sets, in), api.List(ctx, &daemons, in), api.List(ctx, &jobs, in))
	reader := configReader{api, database.Namespace, map[need]map[string]string{}}
	add := func(o client.Object, apiVersion, kind string, template corev1.PodTemplateSpec, running bool) {
		if o.GetLabels()[v1alpha1.LabelProxy] == "" {
			all = append(all, workload{o, apiVersion, kind, template, running, reader.configuration(ctx, template.Spec.DeepCopy())})
		}
	}
	for _, o := range deployments.Items {
		add(&o, "apps/v1", "Deployment", o.Spec.Template, ptr.Deref(o.Spec.Replicas, 1) > 0)
	}
	for _, o := range sets.Items {
		if o.Name != database.Name {
			add(&o, "apps/v1", "StatefulSet", corev1.PodTemplateSpec{ObjectMeta: o.Spec.Template.ObjectMeta, Spec: *podSpecOf(&o)}, ptr.Deref(o.Spec.Replicas, 1) > 0)
		}
	}
	for _, o := range daemons.Items {
		add(&o, "apps/v1", "DaemonSet", o.Spec.Template, o.Status.DesiredNumberScheduled > 0)
	}
	for _, o := range jobs.Items {
		add(&o, "batch/v1", "CronJob", o.Spec.JobTemplate.Spec.Template, !ptr.Deref(o.Spec.Suspend, false))
	}
	return all, err
}

// RunningClients returns, as KIND/NAME, the running workloads of a cluster that use one of a database's Services.
func RunningClients(ctx context.Context, cluster client.Client, database client.ObjectKey, services []string) (names []string, _ error) {
	all, err := listWorkloads(ctx, cluster, database)
	for _, w := range all {
		if w.running && slices.ContainsFunc(services, w.uses) {
			names = append(names, w.String())
		}
	}
	return names, err
}

// uses is true if the configuration has one of a Service's DNS names, or the variable with its cluster IP.
func (w workload) uses(service string) bool {
	name, namespace := regexp.QuoteMeta(service), regexp.QuoteMeta(w.GetNamespace())
	pattern := fmt.Sprintf(`(^|[^-\w./]|:-)([-\w]+-\d+\.)?%s(\.\$|(\.%s(\.svc[-\w.]*)?)?($|[^-\w.=]))|\b%s_SERVICE_HOST\b`,
		name, namespace, strings.ToUpper(strings.ReplaceAll(name, "-", "_")))
	return regexp.MustCompile(pattern).MatchString(w.configuration)
}

// A Service is often named postgres, and so are URL schemes, users and databases. These patterns remove the latter.
var (
	urlPrefix    = regexp.MustCompile(`[\w+]+://([^@/\s]*@)?`)
	otherSetting = regexp.MustCompile(
		`((?i:user|username|password|db_?name|database|database_name|_db|driver|dialect|adapter|engine|type)["']? *[=:] *|\s-[Ud]\s+)["']?[-\w]+`)
)

// configReader reads each ConfigMap and Secret once. One that is missing or forbidden counts as empty.
type configReader struct {
	api       client.Client
	namespace string
	cache     map[need]map[string]string
}

// configuration returns the commands, variables and mounted settings of a pod. It modifies pod.
func (r configReader) configuration(ctx context.Context, pod *corev1.PodSpec) string {
	var lines []string
	pod.Containers, pod.InitContainers, pod.ImagePullSecrets = append(pod.Containers, pod.InitContainers...), nil, nil
	for i, c := range pod.Containers {
		lines = slices.Concat(lines, c.Command, c.Args)
		for _, e := range c.Env {
			if from := e.ValueFrom; from != nil && from.SecretKeyRef != nil {
				e.Value = r.data(ctx, need{"Secret", from.SecretKeyRef.Name})[from.SecretKeyRef.Key]
			} else if from != nil && from.ConfigMapKeyRef != nil {
				e.Value = r.data(ctx, need{"ConfigMap", from.ConfigMapKeyRef.Name})[from.ConfigMapKeyRef.Key]
			}
			lines = append(lines, e.Name+"="+e.Value)
		}
		pod.Containers[i].Env = nil // The container does not see the other keys of those objects.
	}
	for _, n := range needsOf(pod) {
		for key, value := range r.data(ctx, n) {
			lines = append(lines, key+"="+value)
		}
	}
	return otherSetting.ReplaceAllString(urlPrefix.ReplaceAllString(strings.Join(lines, "\n"), "@"), " ")
}

func (r configReader) data(ctx context.Context, n need) map[string]string {
	if data, cached := r.cache[n]; cached {
		return data
	}
	data, key := map[string]string{}, client.ObjectKey{Namespace: r.namespace, Name: n.name}
	if settings := new(corev1.ConfigMap); n.kind == "ConfigMap" && r.api.Get(ctx, key, settings) == nil {
		data = settings.Data
	}
	if secret := new(corev1.Secret); n.kind == "Secret" && r.api.Get(ctx, key, secret) == nil {
		for name, value := range secret.Data {
			data[name] = string(value)
		}
	}
	r.cache[n] = data
	return data
}
