package access

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/retry"

	"tripod.dev/tripod/hub"
	"tripod.dev/tripod/hub/api/accessreview"
	"tripod.dev/tripod/hub/api/crds"
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// attempt is a real request about a namespace that changes nothing.
type attempt func(ctx context.Context, a *actor, namespace string) error

// sample is an object of a kind; NS stands for the namespace, and SUFFIX for what is appended to the name.
type sample struct{ name, body string }

// in is the name and the manifest in a namespace.
func (s sample) in(namespace, suffix string) (name, text string) {
	name = strings.ReplaceAll(s.name, "NS", namespace) + suffix
	return name, manifest(name, strings.NewReplacer("NS", namespace, "SUFFIX", suffix).Replace(s.body))
}

func (s sample) kind() string { return strings.Fields(s.name)[0] }
func (s sample) resource() string {
	return strings.NewReplacer("cys", "cies", "rys", "ries").Replace(strings.ToLower(s.kind()) + "s")
}

var (
	templates = []sample{
		{"ConfigMap NS/app", ""}, {"Secret NS/app", ""}, {"Deployment NS/app", workload("")}, {"RoleBinding NS/app", binds("ClusterRole", "view", "somebody")},
	}
	samples = append(slices.Clone(templates),
		sample{"Cluster NS", "spec: {region: r, center: c}"},
		sample{"Placement NS/app", placing("ConfigMap", "app", "clusters: {names: [north-1]}")},
		sample{"Dataset NS/app", database},
		sample{"GlobalService NS/app", serving("app.NS.example.test")},
		sample{"Application NS/app", "spec: {services: [app]}"},
		sample{"Isolation NS/app", "spec: {cluster: north-1, kind: Pod, name: app, cause: test}"},
		sample{"BackupPolicy NS/app", backingUp},
		sample{"KeySpace NS/app", "spec: {database: app, tables: [{name: users, key: id}], cells: [{name: cellSUFFIX}]}"},
		sample{"Tombstone NS/app", "spec: {object: {apiVersion: v1, kind: ConfigMap, name: none}, clusters: [NS]}"},
		sample{"PlacementSlice NS/app", "spec: {placement: NS/none, placementUID: none}"},
		sample{"CronJobHistory NS/app", "spec: {cronJob: none}"},
		sample{"ApplicationHistory NS/app", "spec: {}"},
		sample{"FleetQuota NS/app", "spec: {hard: {pods: 1000}}"},
		sample{"ReleaseOrder NS/app", "spec: {applications: [{name: staged, revision: 2}]}"},
		sample{"FreezeWindow NS", "spec: {reason: none, namespaces: [none]}"},
		sample{"ImagePolicy NS", "spec: {namespaces: [none], registries: [{host: registry.example.test}]}"},
		sample{"RecoveryPlan NS", "spec: {applications: {}}"},
		sample{"RecoveryRun NS.run", ordering("NS", "")},
		sample{"Approval NS", "spec: {run: open, step: hook.ask, decision: Approve}"},
		sample{"TerminalPolicy NS", "spec: {clusters: [none]}"},
		sample{"TerminalSession NS", waitingSession},
	)
)

// furnish makes every sample. North-1 lets everybody at the ConfigMaps, so that the hub alone refuses.
func (f *fleet) furnish(t *testing.T) {
	other := f.person(t, "furnisher", user.SystemPrivilegedGroup)
	f.asking(t, f.person(t, "asker", user.SystemPrivilegedGroup), "open", "{required: 16}")
	for _, namespace := range []string{ownNamespace, otherNamespace} {
		f.stageForOrders(t, namespace)
		for _, s := range samples {
			_, text := s.in(namespace, "")
			other.creates(t, text)
		}
		f.north.awaits(t, "ConfigMap "+namespace+"/app", there)
		f.north.creates(t, manifest("Secret "+namespace+"/app", ""),
			manifest("RoleBinding "+namespace+"/all", "roleRef: {kind: ClusterRole, name: cluster-admin}, subjects: [{kind: Group, name: 'system:authenticated'}]"))
		for _, name := range []string{"Namespace " + namespace, "Secret " + namespace + "/app", "ConfigMap " + namespace + "/app"} {
			f.root.through("/fleet").awaits(t, name, there)
		}
		f.root.through("/applications/"+namespace+"/app").awaits(t, "ConfigMap "+namespace+"/app", there)
		f.root.awaits(t, "ConfigMap tripod-system/evidence-"+namespace+".run", there)
		f.awaitDeletable(t, "ReleaseOrder "+namespace+"/app", "Succeeded")
	}
	f.north.rightsHold(t)
}

func (f *fleet) attempts(t *testing.T) map[deed]attempt {
	all := map[deed]attempt{}
	for _, verb := range slices.Concat(shorthands["read"], shorthands["write"]) {
		for _, s := range samples {
			all[deed{"hub", s.resource(), verb}] = f.plainly("", s, verb)
		}
		for _, s := range templates[:2] {
			all[deed{"view", s.resource(), verb}] = f.plainly("/fleet", s, verb)
		}
		all[deed{"gateway", "anything", verb}] = f.plainly("/clusters/north-1", templates[0], verb)
		all[deed{"application", "anything", verb}] = f.plainly("/applications/NS/app", templates[0], verb)
	}
	maps.Copy(all, inspectionPolicyAttempts())
	kinds, err := crds.All()
	must(t, err)
	for _, kind := range kinds {
		if all[deed{"hub", kind.Spec.Names.Plural, "get"}] == nil {
			t.Errorf("there is no sample of %s", kind.Name)
		}
	}
	maps.Copy(all, beyondRBAC())
	maps.Copy(all, searches())
	maps.Copy(all, terminalWords())
	for verb, method := range map[string]string{"get": "Status", "create": "AddMember", "update": "PromoteMember", "delete": "RemoveMember",
		"backup": "Backup", "sign": "RegisterOperatorKey", "approve": "ApproveRestore"} {
		all[deed{"gRPC", "members", verb}] = f.calling(hub.RPCPort, "/"+hubv1.Admin_ServiceDesc.ServiceName+"/"+method, &emptypb.Empty{})
	}
	all[deed{"etcd", "keys", "get"}] = f.calling(hub.EtcdPort, "/etcdserverpb.KV/Range", &pb.RangeRequest{Key: []byte("/tried")})
	all[deed{"etcd", "keys", "put"}] = f.calling(hub.EtcdPort, "/etcdserverpb.KV/Put", &pb.PutRequest{Key: []byte("/tried")})
	return all
}

func beyondRBAC() map[deed]attempt {
	creating := func(name, body string) attempt {
		return func(ctx context.Context, a *actor, namespace string) error {
			_, text := sample{name, body}.in(namespace, "-new")
			return a.onTrial().create(ctx, text)
		}
	}
	step := func(text string) attempt { return creating("RecoveryPlan NS", stepping("", text)) }
	all := map[deed]attempt{
		{"hub", "runs for a whole site", "create"}:        creating("RecoveryRun NS.run", "spec: {action: Switchover, from: {center: north-1}, to: {}}"),
		{"placement", "in another cluster", "place"}:      creating("Placement NS/p", placing("ConfigMap", "app", "clusters: {names: [south-1]}")),
		{"placement", "against PodSecurity", "override"}:  creating("Placement NS/p", placing("Deployment", "app", asRoot)),
		{"plan", "calls", "create"}:                       step("http: {url: 'https://example.test'}"),
		{"plan", "conditions", "create"}:                  step("wait: {condition: 'true'}"),
		{"plan", "Jobs", "create"}:                        step("job: {in: Active, image: a, namespace: NS}"),
		{"plan", "calls with a Secret", "create"}:         step("message: {url: 'https://example.test', headerSecret: token}"),
		{"plan", "calls of a member's machine", "create"}: step("grpc: {address: 'localhost:18999'}"),
		{"hub", "clusters", "redirect"}: func(ctx context.Context, a *actor, _ string) error {
			return a.onTrial().patch(ctx, "Cluster north-1", "spec: {access: {mode: Direct, server: 'https://example.test'}}")
		},
		{"hub", "statuses", "patch"}: func(ctx context.Context, a *actor, namespace string) error {
			return a.onTrial().patch(ctx, "Placement "+namespace+"/app", "status: {revision: 1}", "status")
		},
		{"hub", "evidence", "get"}: func(ctx context.Context, a *actor, namespace string) error {
			_, err := a.read(ctx, "ConfigMap tripod-system/evidence-"+namespace+".run")
			return err
		},
		{"hub", "access review", "get"}: func(ctx context.Context, a *actor, _ string) error {
			return a.rest.Get().AbsPath(accessreview.Path).Do(ctx).Error()
		},
	}
	for _, s := range templates {
		all[deed{"placement", s.resource(), "place"}] = creating("Placement NS/p", placing(s.kind(), "app"))
		if s.kind() != "RoleBinding" { // which no override changes
			all[deed{"placement", s.resource(), "override"}] = creating("Placement NS/p", placing(s.kind(), "app", overriding(s.kind(), "/metadata/labels", "{c: d}")))
		}
	}
	return all
}

// plainly does a verb of Kubernetes to a sample.
func (f *fleet) plainly(route string, s sample, verb string) attempt {
	return func(ctx context.Context, a *actor, namespace string) (err error) {
		route := strings.ReplaceAll(route, "NS", namespace)
		a = a.through(route).onTrial()
		name, text := s.in(namespace, "")
		objects, _ := a.at(text)
		switch verb {
		case "get":
			_, err = a.read(ctx, name)
		case "list", "watch":
			err = sees(ctx, objects, verb, s, namespace)
		case "create":
			_, text = s.in(namespace, "-new")
			err = a.create(ctx, text)
		case "update":
			err = retry.RetryOnConflict(retry.DefaultBackoff, func() error {
				now, err := f.root.through(route).read(ctx, name)
				if err == nil {
					_, object := a.at(now)
					_, err = objects.Update(ctx, object, metav1.UpdateOptions{DryRun: a.dryRun})
				}
				return err
			})
		case "patch":
			err = a.patch(ctx, name, "metadata: {labels: {c: d}}")
		case "delete":
			err = a.delete(ctx, name)
		}
		if apierrors.IsMethodNotSupported(err) {
			return apierrors.NewForbidden(schema.GroupResource{}, name, err)
		}
		return err
	}
}

// sees fails unless a list or a watch shows something.
func sees(ctx context.Context, objects dynamic.ResourceInterface, verb string, s sample, namespace string) error {
	options := metav1.ListOptions{TimeoutSeconds: new(int64(patience.Seconds()))}
	if s.kind() == "RecoveryRun" {
		options.FieldSelector = v1alpha1.FieldRunNamespace + "=" + namespace
	}
	if verb == "list" {
		list, err := objects.List(ctx, options)
		if err == nil && (len(list.Items) == 0 || options.FieldSelector != "" && len(list.Items) > 1) {
			return fmt.Errorf("the list has %d objects", len(list.Items))
		}
		return err
	}
	events, err := objects.Watch(ctx, options)
	if err != nil {
		return err
	}
	defer events.Stop()
	if event := <-events.ResultChan(); event.Type != "ADDED" {
		return fmt.Errorf("the watch begins with %v", event)
	}
	return nil
}

// calling calls a method of gRPC. An empty request that is found wrong has passed the door.
func (f *fleet) calling(port, method string, asked any) attempt {
	return func(ctx context.Context, a *actor, _ string) error {
		config, err := rest.TLSConfigFor(a.config)
		if err != nil {
			return err
		}
		conn, err := grpc.NewClient(net.JoinHostPort(f.hub.Address, port), grpc.WithTransportCredentials(credentials.NewTLS(config)))
		if err != nil {
			return err
		}
		defer conn.Close()
		stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method)
		if err == nil {
			_ = stream.SendMsg(asked) // the answer tells
			err = stream.RecvMsg(&emptypb.Empty{})
		}
		switch status.Code(err) {
		case codes.PermissionDenied:
			return apierrors.NewForbidden(schema.GroupResource{}, method, err)
		case codes.InvalidArgument, codes.FailedPrecondition, codes.NotFound:
			return nil
		}
		return err
	}
}
