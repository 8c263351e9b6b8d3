package arrive

import "testing"

// tells wants the same news in a placement's condition, in Events and from tripodctl.
func (f *fleet) tells(t *testing.T, namespace, condition string, parts ...string) {
	t.Helper()
	f.hub.shows(t, `kubectl get placement all -o jsonpath={.status.conditions[?(@.type=="`+condition+`")].message} -n `+namespace, parts...)
	f.hub.shows(t, "kubectl events --for placement/all -n "+namespace, parts...)
	f.hub.shows(t, "tripodctl explain placement all -n "+namespace, parts...)
}

func (f *fleet) awaitCondition(t *testing.T, namespace, condition string) {
	t.Helper()
	must(t, <-f.hub.waits(t, "kubectl wait placement/all --for=condition="+condition+" -n "+namespace).ended)
}

// runningNamespace is a new one in which the images first and second start at once.
func (f *fleet) runningNamespace(t *testing.T) string {
	namespace := f.newNamespace(t)
	for _, image := range []string{"first", "second"} {
		f.north.pulls(namespace, image)
		f.south.pulls(namespace, image)
	}
	return namespace
}

func (f *fleet) missingConfigMapIsNamed(t *testing.T) {
	namespace := f.runningNamespace(t)
	f.hub.applies(t, namespace, workload("Deployment", "first, envFrom: [{configMapRef: {name: settings}}]")+
		placementOf("Duplicate", "apps/v1 Deployment", "v1 ConfigMap"))
	f.tells(t, namespace, "Healthy", `configmap "settings" not found`)
	must(t, says(f.hub.does(t, "tripodctl explain placement all -o json -n "+namespace), `"healthy": false`))
	f.hub.put(t, namespace, configMap("settings"))
	f.awaitCondition(t, namespace, "Healthy")
}

func (f *fleet) quotaStopsARollout(t *testing.T) {
	namespace := f.runningNamespace(t)
	f.hub.put(t, namespace, workload("Deployment", "first"))
	f.hub.put(t, namespace, placementOf("Duplicate", "apps/v1 Deployment"))
	f.awaitCondition(t, namespace, "Healthy")
	f.south.does(t, "kubectl create quota full --hard=pods=1 -n "+namespace)
	f.south.shows(t, "kubectl get quota -n "+namespace, "pods: 1/1")
	f.hub.shows(t, "tripodctl explain placement all -n "+namespace+" --diff "+file(t, workload("Deployment", "second")), "north", "south", "image")
	must(t, says(f.hub.does(t, "kubectl get deployment web -o wide -n "+namespace), "first"))
	applied := f.hub.put(t, namespace, workload("Deployment", "second"))
	f.tells(t, namespace, "Healthy", "south", "exceeded quota")
	f.awaitCondition(t, namespace, "Healthy=False")
	f.alwaysSince(t, applied, underWay)
}

func (f *fleet) partitionIsHealthy(t *testing.T) {
	namespace := f.runningNamespace(t)
	f.hub.put(t, namespace, placementOf("Duplicate", "apps/v1 StatefulSet"))
	for _, image := range []string{"first", "second"} {
		f.becomes(t, f.hub.put(t, namespace, workload("StatefulSet", image, "replicas: 2", "updateStrategy: {rollingUpdate: {partition: 1}}")), ended)
	}
	must(t, says(f.south.does(t, "kubectl get pods -o jsonpath={..spec..image} -n "+namespace), "first second"))
	f.awaitCondition(t, namespace, "Healthy")
}

func (f *fleet) dividedBudgetIsNoticed(t *testing.T) {
	namespace := f.runningNamespace(t)
	f.hub.does(t, "kubectl create poddisruptionbudget web --selector=app=web --min-available=3 -n "+namespace)
	f.hub.applies(t, namespace, workload("Deployment", "first", "replicas: 4")+placementOf("Divide", "apps/v1 Deployment", "policy/v1 PodDisruptionBudget"))
	f.tells(t, namespace, "Notice", "PodDisruptionBudget", "maxUnavailable")
}

// missingRightIsNamed places an object whose definition the clusters' own people have installed.
func (f *fleet) missingRightIsNamed(t *testing.T) {
	namespace := f.newNamespace(t)
	group := namespace + ".example.test"
	for _, s := range []*server{f.hub, f.north, f.south} {
		s.put(t, "", definition(group, "Monitor", "monitors"))
	}
	f.hub.shows(t, "kubectl api-versions", group)
	f.hub.applies(t, namespace, "---\n{apiVersion: "+group+"/v1, kind: Monitor, metadata: {name: web}}\n"+placementOf("Duplicate", group+"/v1 Monitor"))
	f.tells(t, namespace, "Applied", "tripod.dev/aggregate-to-agent")
}
