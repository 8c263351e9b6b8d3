// Package takeover brings a PostgreSQL, MySQL or MariaDB that runs in a cluster under Tripod, in place
// (docs/protect-a-database.md). The database runs on untouched until one step restarts it.
package takeover

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Request holds the user's options; the flags of tripodctl protect explain the fields.
type Request struct {
	Set        client.ObjectKey
	Cluster    string
	To         []string
	Protection v1alpha1.Protection
	Host       string
	Port       int32
	Addresses  map[string]string
	TLSSecret  string
	GuardImage string
	Data       string
	// Image replaces the database's image, which is otherwise pinned to the running digest.
	Image string
	// RestartTimeout is how long the guarded pod may take to start the database; 0 leaves it to the step's limit.
	RestartTimeout time.Duration
	// RTO and RPO are the Application's objectives. RPO applies only if no copy is synchronous.
	RTO, RPO time.Duration
	// RunAsRoot makes the guard run as root even if it could run as the database's user.
	RunAsRoot bool
	// Rollback abandons an unfinished takeover.
	Rollback bool
	// KeepServices leaves the database's Services unchanged. RequireServices makes it an error if one cannot be converted.
	KeepServices, RequireServices bool
	// Proxy is a value of --proxy, or empty for ProxyAuto. ProxyImage replaces the proxy's image.
	Proxy, ProxyImage string
	// NodePortFirewalled is the user's statement that only the clusters' nodes can reach Port.
	NodePortFirewalled bool
	// ReplicaService is a value of --replica-service, or empty for ReplicaNodePort.
	ReplicaService          string
	LoadBalancerAnnotations map[string]string
	// AllowFrom lists the networks that may connect to the replicas' addresses.
	AllowFrom []string
	// AllowAllPods accepts that pods can bypass the database's NetworkPolicies through another cluster's replica.
	AllowAllPods bool
	// keepSource is the result of checkReplicaAccess.
	keepSource bool
	// Workloads selects the workloads that move with the primary, by keyword or as KIND/NAME. Empty means workloadsAuto.
	Workloads []string
	// URL is a URL of the application that responds only if the application can use the database. It may be empty.
	URL string
	// Terminal is asked if To is empty; nil asks nobody.
	Terminal *Terminal
	// FinalSteps, if set, adds steps that follow the takeover.
	FinalSteps func(*procedure.Steps)
}

// findings are the problems that block a takeover, and notes for the user.
type findings struct{ missing, notes []string }

func (f *findings) miss(format string, values ...any) {
	if problem := fmt.Sprintf(format, values...); !slices.Contains(f.missing, problem) {
		f.missing = append(f.missing, problem)
	}
}

func (f *findings) note(format string, values ...any) {
	f.notes = append(f.notes, fmt.Sprintf(format, values...))
}

// Takeover is a Request whose requirements are met. It examines the database, makes a plan, and executes it or rolls it back.
type Takeover struct {
	Request
	execution
	rollback rollback
	// rollingBack is true when the steps are those of a rollback.
	rollingBack bool
}

// connections reach the hub, the clusters and the database's container.
type connections struct {
	*Request
	hub      client.Client
	clusters map[string]client.Client
	// exec runs a command in the database's container in one cluster.
	exec func(ctx context.Context, cluster string, command []string) ([]byte, error)
}

// examination is what was found in the database and the clusters. Its methods change nothing.
type examination struct {
	connections
	findings
	// container is the database's.
	container string
	// guarded is the hub's StatefulSet, and layout what it tells the guard.
	guarded *appsv1.StatefulSet
	layout  layout
	// sizeKiB is the size of the database, or 0 when the restart has begun.
	sizeKiB int64
	// unsupported is true if the database or its layout prevents the takeover, which an import avoids.
	unsupported bool
	// mysqlRules are read from the original server, because the hub's objects do not hold its accounts.
	mysqlRules addressRules
	// leftover is the Placement of an earlier protection, and formerStandbys are the clusters in To that still have its standbys.
	leftover       *v1alpha1.Placement
	formerStandbys []string
	// resetEpochs is true if an agent would apply the epoch of a deleted Dataset to the new one.
	resetEpochs bool
}

// plan is what the takeover will create and change. Its methods change nothing.
type plan struct {
	examination
	// objects are for the hub; there are none when an earlier attempt, or the user, has applied them.
	objects []*unstructured.Unstructured
	// printed are objects with the changes that services and workloads make in the hub.
	printed []*unstructured.Unstructured
	// render sets objects and printed from the replicas' current addresses.
	render    func(context.Context) error
	services  serviceConversion
	workloads standbyWorkloads
	url       applicationURL
	// hubOutdated is true if the hub lacks the traffic driver Service.
	hubOutdated bool
	// replicas are the members of an existing Dataset. primary is set if that Dataset is already in service.
	replicas []v1alpha1.DatasetMember
	primary  string
}

// execution has the steps that apply a plan.
type execution struct {
	plan
	// restartFailure is why the database has not come up under the guard.
	restartFailure error
}

func newTakeover(r Request, c connections) *Takeover {
	t := &Takeover{Request: r}
	c.Request = &t.Request
	t.connections, t.rollback = c, rollback{&t.examination}
	return t
}

// Prepare reads what is there, and changes nothing. Its error lists all that is missing.
func Prepare(ctx context.Context, hub *rest.Config, r Request) (t *Takeover, err error) {
	t = newTakeover(r, connections{clusters: map[string]client.Client{}})
	t.exec = func(ctx context.Context, cluster string, command []string) ([]byte, error) {
		return procedure.Exec(ctx, hub, cluster, t.pod(), t.container, command)
	}
	if t.hub, err = procedure.NewClient(hub); err != nil {
		return nil, err
	}
	begun, err := t.resume(ctx)
	if begun || len(t.To) > 0 {
		t.Terminal = nil // A complete command line never prompts, because a script may run on a terminal.
	}
	if err == nil && !begun {
		err = t.askForClusters(ctx)
	}
	if err != nil {
		return nil, err
	}
	for _, cluster := range t.all() {
		if t.clusters[cluster], err = procedure.NewClient(procedure.Gateway(hub, cluster)); err != nil {
			return nil, err
		}
	}
	t.hubOutdated = !t.rollingBack && !t.KeepServices && lacksServiceDriver(ctx, hub)
	switch {
	case t.rollingBack:
	case begun:
		err = errors.Join(t.recheck(ctx), t.planClients(ctx, t.replicas))
	default:
		err = t.makePlan(ctx)
	}
	if err == nil && len(t.missing) > 0 {
		problem := "cannot be protected yet"
		if t.primary != "" {
			problem = "is protected, but its clients cannot be set up as requested"
		}
		err = fmt.Errorf("%s %s, and nothing was changed:\n- %s", t.Set, problem, strings.Join(t.missing, "\n- "))
		if t.unsupported {
			err = fmt.Errorf("%w\n%s", err, migrationAdvice)
		}
	}
	return t, err
}

// resume is true when the hub has the objects. They then take precedence over the flags.
func (t *Takeover) resume(ctx context.Context) (bool, error) {
	var set appsv1.StatefulSet
	var d v1alpha1.Dataset
	noSet, noDataset := t.hub.Get(ctx, t.Set, &set), t.hub.Get(ctx, t.Set, &d)
	canRollBack, err := t.findRollback(ctx)
	leftover, leftoverErr := LeftoverPlacement(ctx, t.hub, t.Set)
	t.leftover, t.resetEpochs = leftover, isPlaceholder(&d)
	switch err := errors.Join(err, leftoverErr, client.IgnoreNotFound(noSet), client.IgnoreNotFound(noDataset)); {
	case err != nil:
		return false, err
	case noDataset == nil && (d.Home() != t.Cluster || d.Member(t.Cluster).Parameters["credentialsSecret"] != t.credentials()):
		return false, fmt.Errorf("the hub already has a Dataset %s, which does not match a database protected from cluster %s. "+
			"To continue an earlier `tripodctl protect`, pass the same --cluster as before", t.Set, t.Cluster)
	case t.Rollback && !canRollBack:
		return false, fmt.Errorf("there is nothing to roll back, because the hub has no unfinished `tripodctl protect` of %s", t.Set)
	case noSet != nil, leftover != nil, TookOver(&set) && noDataset != nil && !t.rollingBack:
		return t.rollingBack, nil
	case !TookOver(&set):
		return false, fmt.Errorf(
			"StatefulSet %s cannot be protected while a Placement deploys it from the hub. First set `whenRemoved: KeepAll` in the Placement, "+
				"so that the database keeps running. Then delete the Placement and the hub's copy of the StatefulSet", t.Set)
	}
	t.To, t.container = nil, set.Spec.Template.Spec.Containers[0].Name
	t.guarded, t.layout, t.replicas = &set, layoutOf(&set), d.Spec.Members
	if d.Status.Phase == v1alpha1.DatasetSteady {
		t.primary, t.mysqlRules.unknown = d.Status.Primary, t.layout.isMySQL()
	}
	for _, m := range d.Spec.Members[min(1, len(d.Spec.Members)):] {
		t.To = append(t.To, m.Cluster)
	}
	return true, nil
}

func (t *plan) makePlan(ctx context.Context) error {
	members, err := t.members(ctx)
	if err != nil {
		return err
	}
	var was appsv1.StatefulSet
	if err := t.clusters[t.Cluster].Get(ctx, t.Set, &was); err != nil {
		return t.explainMissing(ctx, err)
	}
	otherProblems := len(t.missing)
	db, err := t.preflight(ctx, &was)
	if err != nil {
		return err
	}
	s := db.survey
	s.check(*t.Request, &t.findings)
	t.checkStatefulSet(&was)
	t.notePipeline(ctx)
	t.unsupported = len(t.missing) > otherProblems
	if app := new(v1alpha1.Application); t.hub.Get(ctx, t.Set, app) == nil && !slices.Contains(app.Spec.Datasets, t.Set.Name) {
		t.miss("Application %s already exists in the hub and does not include the database: add %s to its spec.datasets and spec.placements", t.Set, t.Set.Name)
	}
	if t.GuardImage == "" {
		t.GuardImage = t.guardImage(ctx)
	}
	set := guarded(&was, db, *t.Request)
	t.guarded, t.layout = set, db.layout
	if t.GuardImage != "" {
		t.checkAdmission(ctx, set)
	}
	t.checkEarlierLoadBalancers(ctx)
	given := s.parameters(&t.findings)
	given["credentialsSecret"] = t.credentials()
	for i, m := range members {
		t.checkCluster(ctx, m.Cluster, set)
		members[i].Parameters, members[i].Address = given, net.JoinHostPort(t.address(ctx, m.Cluster), fmt.Sprint(t.Port))
	}
	needs, err := t.copyNeeds(ctx, set)
	if err != nil {
		return err
	}
	t.note("%s has %s of data in %s. Each standby will clone the data while writes continue, and `tripodctl apps` shows the progress.",
		s.productAndVersion(), s.Size, s.Data)
	t.note("During a hub outage, the database accepts writes only if the clusters' agents can reach each other. `tripodctl preflight %s` checks that.", t.Set)
	if err := t.planClients(ctx, members); err != nil {
		return err
	}
	request := t.Request
	if t.services.detached {
		request.Host = "" // The GlobalService exists, and joins the Application after the restart.
	}
	budget := t.budgetManifests(ctx, set)
	t.render = func(ctx context.Context) error {
		return t.setManifests(request.manifests(set, s, members, needs, slices.Concat(budget, t.services.policyManifests(ctx))...))
	}
	return t.render(ctx)
}

func (t *plan) setManifests(objects []client.Object) (err error) {
	if t.objects, err = allWritten(t.hub, objects); err != nil {
		return err
	}
	t.printed, err = allWritten(t.hub, t.withClients(objects))
	return err
}

// members are the copies, linked by their regions.
func (t *plan) members(ctx context.Context) (members []v1alpha1.DatasetMember, _ error) {
	regions := map[string]string{}
	for _, name := range t.all() {
		var c v1alpha1.Cluster
		switch err := t.hub.Get(ctx, client.ObjectKey{Name: name}, &c); {
		case regions[name] != "":
			return nil, fmt.Errorf("cluster %s is named twice in --cluster and --to. Name each cluster once", name)
		case apierrors.IsNotFound(err):
			return nil, fmt.Errorf("cluster %s has not joined the hub. Run `tripodctl clusters` to list the clusters", name)
		case err != nil:
			return nil, err
		}
		regions[name] = c.Spec.Region
		if len(c.AgentAddresses()) == 0 {
			t.note("WARNING: Other agents have no address for the agent in cluster %s. During a hub outage, "+
				"the database can stop unless the agents can reach each other. To set an address, "+
				"run: tripodctl agent-manifest %[1]s --upgrade --agent-address HOST:PORT | kubectl apply -f -", name)
		}
		members = append(members, v1alpha1.DatasetMember{Cluster: name, Link: link(regions[t.Cluster], c.Spec.Region)})
	}
	near := slices.ContainsFunc(members[1:], func(m v1alpha1.DatasetMember) bool { return m.Link == v1alpha1.LinkSynchronous })
	switch {
	case len(t.To) == 0:
		t.miss("--to is missing. Use it to name the clusters that get a standby. Run `tripodctl clusters` to list the clusters")
	case !slices.Contains([]v1alpha1.Protection{v1alpha1.ZeroLoss, v1alpha1.MaxAvailability, v1alpha1.Asynchronous}, t.Protection):
		t.miss("--protection must be ZeroLoss, MaxAvailability or Asynchronous")
	case !near && t.Protection != v1alpha1.Asynchronous:
		t.miss("--protection %s needs a second cluster in region %s for a synchronous standby: add one to --to, or use --protection Asynchronous",
			t.Protection, regions[t.Cluster])
	}
	return members, nil
}

// surveyServer asks each container until one has the database.
func (t *examination) surveyServer(ctx context.Context, set *appsv1.StatefulSet) (s survey, container int, err error) {
	for i, c := range set.Spec.Template.Spec.Containers {
		t.container = c.Name
		answer, refusal := t.inside(ctx, surveyQuery)
		if refusal == nil {
			s, err = parseSurvey(answer)
			return s, i, err
		}
		found, notMySQL := t.surveyMySQL(ctx)
		if notMySQL == nil {
			return found, i, nil
		}
		err = errors.Join(err, refusal, notMySQL)
	}
	return s, 0, fmt.Errorf("cannot query the database: %w. Check that its pod is running", err)
}

func (t *connections) pod() client.ObjectKey {
	return client.ObjectKey{Namespace: t.Set.Namespace, Name: t.Set.Name + "-0"}
}

func (t *connections) inside(ctx context.Context, what string) ([]byte, error) {
	return t.script(ctx, t.Cluster, inside, t.Data, what)
}

// script runs a shell script in the database's container in one cluster.
func (t *connections) script(ctx context.Context, cluster, script string, arguments ...string) ([]byte, error) {
	return t.exec(ctx, cluster, append([]string{"sh", "-c", script, "sh"}, arguments...))
}
