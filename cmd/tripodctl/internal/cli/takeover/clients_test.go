package takeover

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const agentObjects = `{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: tripod-agent-traffic}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: tripod-system, annotations: {tripod.dev/external-addresses: 192.0.2.0/24}}}`

func clusterWith(t *testing.T, manifests string) client.Client {
	var objects []client.Object
	for document := range strings.SplitSeq(manifests, "\n---\n") {
		o, _, err := scheme.Codecs.UniversalDeserializer().Decode([]byte("# YAML\n"+document), nil, nil)
		noError(t, err)
		objects = append(objects, o.(client.Object))
	}
	return fakeClient(t, objects...)
}

// cardsCase changes the cards application in cluster a, and adds objects to a and b.
type cardsCase struct {
	old, replacement, inA, inB string
	rules                      string
	request                    Request
	inHub                      []client.Object
	hubOutdated                bool
	want                       string
}

func (c cardsCase) plan(t *testing.T) (*Takeover, *procedure.Steps) {
	manifests, err := os.ReadFile("../../../../../test/multikind/scenario/testdata/cards-database.yaml")
	noError(t, err)
	join := func(documents ...string) string {
		return strings.TrimSuffix(strings.Join(documents, "\n---\n"), "\n---\n")
	}
	taken := newTakeover(c.request, connections{clusters: map[string]client.Client{
		"a": clusterWith(t, strings.Replace(join(string(manifests), agentObjects, c.inA), c.old, c.replacement, 1)), "b": clusterWith(t, join(agentObjects, c.inB))}})
	taken.hubOutdated, taken.guarded = c.hubOutdated, &appsv1.StatefulSet{}
	taken.Set, taken.Cluster, taken.To = client.ObjectKey{Namespace: "cards", Name: "cardsdb"}, "a", []string{"b"}
	taken.replicas = []v1alpha1.DatasetMember{{Cluster: "a", Address: "192.0.2.1:30432"}, {Cluster: "b", Address: "192.0.2.2:30432"}}
	taken.replicas[0].Parameters = map[string]string{parameters.Rules: c.rules}
	noError(t, taken.clusters["a"].Get(t.Context(), taken.Set, taken.guarded))
	taken.hub = fakeClient(t, taken.manifests(taken.guarded, survey{}, taken.replicas, c.inHub)...)
	noError(t, taken.planClients(t.Context(), taken.replicas))
	steps := &procedure.Steps{}
	taken.addClientSteps(steps)
	return taken, steps
}

func TestThePlanExplainsWhichClientsFollowThePrimary(t *testing.T) {
	const (
		service = "metadata: {name: cardsdb, namespace: cards}\nspec:\n"
		argo    = "metadata: {name: cardsdb, namespace: cards, annotations: {argocd.argoproj.io/tracking-id: x}"
		api     = "{apiVersion: v1, kind: Service, metadata: {name: api, namespace: cards}, spec: {selector: {app: issuing}}}"
		pod     = "terminationGracePeriodSeconds: 1"
		all     = "[cardsdb cardsdb-hl cardsdb-read]"
	)
	for name, c := range map[string]cardsCase{
		"the shared Secret is not copied":    {want: all + " [deployment/issuing] []"},
		"Services are kept on request":       {request: Request{KeepServices: true}, want: "[] [] []"},
		"workloads are kept on request":      {request: Request{Workloads: []string{"none"}}, want: all + " [] []"},
		"an old hub is a warning":            {hubOutdated: true, want: "[] [] [] [WARNING"},
		"an explicit flag makes it an error": {hubOutdated: true, request: Request{RequireServices: true}, want: "[] [] [The database's"},
		"an old agent is named":              {old: "agent-traffic", replacement: "agent", want: "agent in cluster a lacks the permissions"},
		"a virtual IP needs the annotation":  {old: "192.0.2.0/24", replacement: "192.0.2.9", want: "external-addresses=192.0.2.9,192.0.2.1`"},
		"a local policy is not converted":    {old: service, replacement: service + "  internalTrafficPolicy: Local\n", want: "[cardsdb-hl cardsdb-read] [] []"},
		"Argo CD would restore the selector": {old: service, replacement: argo + "}\nspec:\n", want: "Argo CD would restore"},
		"the label overrides that":           {old: service, replacement: argo + ", labels: {tripod.dev/global-service: cardsdb}}\nspec:\n", want: all},
		"another cluster's Service is kept":  {inB: strings.Replace(api, "name: api", "name: cardsdb", 1), want: "In cluster b, a different Service"},
		"a workload with callers is offered": {inA: api, want: "--standby-workloads auto,deployment/issuing"},
		"it moves with its Service":          {inA: api, request: Request{Workloads: []string{"all"}}, want: "[service/api deployment/issuing] []"},
		"the prompt can accept it":           {inA: api, request: Request{Terminal: &Terminal{strings.NewReader("y\n"), t.Output()}}, want: "[service/api "},
		"an unknown workload is an error":    {request: Request{Workloads: []string{"issuing"}}, want: `[--standby-workloads has "issuing"`},
		"volumes are not copied":             {old: pod, replacement: "volumes: [{name: v, persistentVolumeClaim: {claimName: v}}]", want: "would be empty"},
		"an existing workload is kept": {
			inB: "{apiVersion: apps/v1, kind: Deployment, metadata: {name: issuing, namespace: cards}}", want: "cluster b already has its own deployment/issuing"},
	} {
		taken, _ := c.plan(t)
		if got := fmt.Sprint(taken.services.names(), taken.workloads.objects, taken.missing, taken.notes); !strings.Contains(got, c.want) {
			t.Errorf("%s: want %q in %s", name, c.want, got)
		}
	}
}

func TestPrintedManifestsIncludeTheClients(t *testing.T) {
	for host, drivers := range map[string]string{"": "drivers:\n  - Service\n", "db.example.test": "drivers:\n  - DNS\n  - Service\n"} {
		taken, _ := cardsCase{request: Request{Host: host}}.plan(t)
		objects, err := allWritten(taken.hub, taken.withClients(taken.manifests(taken.guarded, survey{}, taken.replicas, nil)))
		noError(t, err)
		var out strings.Builder
		taken.objects, taken.printed = objects, objects
		noError(t, taken.PrintManifests(&out))
		for _, want := range []string{drivers, "hostname: cardsdb-0", "role: Read", "mode: Shared", "services:\n  - cardsdb", "moves-with: cardsdb"} {
			if strings.Count(out.String(), want) != 1 {
				t.Errorf("want %q once in %s", want, &out)
			}
		}
	}
}

func TestAnUnconfirmedRouteIsUndone(t *testing.T) {
	for _, r := range []Request{{}, {Host: "db.example.test"}, {RequireServices: true}, {Workloads: []string{"all"}}} {
		synctest.Test(t, func(t *testing.T) {
			taken, steps := cardsCase{request: r}.plan(t)
			var out strings.Builder
			err := steps.Run(t.Context(), &out, time.Second)
			if (err != nil) != (r.RequireServices || r.Workloads != nil) || !strings.Contains(fmt.Sprint(&out, err), "cluster b has not confirmed the route") {
				t.Errorf("error %v after %s", err, &out)
			}
			var g v1alpha1.GlobalService
			var app v1alpha1.Application
			var service corev1.Service
			exists := taken.hub.Get(t.Context(), taken.Set, &g) == nil
			noError(t, taken.hub.Get(t.Context(), taken.Set, &app))
			noError(t, taken.clusters["a"].Get(t.Context(), taken.Set, &service))
			if exists != (r.Host != "") || exists != (len(app.Spec.Services) > 0) || g.ClusterDriver() != "" || app.Spec.Standby != nil || len(service.Labels) > 0 {
				t.Errorf("left behind: %+v, %+v, %v", g.Spec, app.Spec, service.Labels)
			}
		})
	}
}

func TestAHostNameInASecretIdentifiesAClient(t *testing.T) {
	for setting, want := range map[string]bool{
		"PGHOST=postgres": true, "DATABASE=postgres://app:secret@postgres.shop:5432/app": true, "URL=jdbc:postgresql://postgres/app": true,
		"app.yaml=host: postgres-0.postgres.shop.svc.cluster.local": true, "RUN=psql -h $POSTGRES_SERVICE_HOST": true, "RUN=psql -h ${HOST:-postgres}": true,
		"PGHOST=postgres.$(NAMESPACE)": true, "PGUSER=postgres": false, "URL=postgres://postgres:secret@other/postgres": false, "PGHOST=postgres.billing": false,
		"PGHOST=postgres-old": false, "RUN=psql -U postgres -h other": false, "PGHOST=eu.postgres.example.test": false,
	} {
		key, value, _ := strings.Cut(setting, "=")
		app := &appsv1.Deployment{ObjectMeta: request.named("app")}
		app.Spec.Template.Spec.Volumes = []corev1.Volume{{VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "app"}}}}
		secret := &corev1.Secret{ObjectMeta: app.ObjectMeta, Data: map[string][]byte{key: []byte(value)}}
		if got, err := RunningClients(t.Context(), fakeClient(t, app, secret), request.Set, []string{"postgres"}); err != nil || (len(got) > 0) != want {
			t.Errorf("%s: got %v, %v", setting, got, err)
		}
	}
}
