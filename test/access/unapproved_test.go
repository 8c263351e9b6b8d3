package access

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	watchtools "k8s.io/client-go/tools/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/kinds"
	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/internal/release/revision"
	"tripod.dev/tripod/test/exhaustive"
)

var sequences = flag.Int("sequences", exhaustive.Choose(0, 4), "how many teams perform random actions in a namespace that requires approvals")

// codeMarker matches the unique text that each write of a sequence carries.
var codeMarker = regexp.MustCompile(`code-\d+`)

// sequence is one team's random actions in one namespace. The team and the namespace have the same name.
type sequence struct {
	*fleet
	*rand.Rand
	name           string
	team, approver *actor
	// templateKinds are the kinds that the team's Placements select.
	templateKinds []string
	writes        int
	log           []string
	// rejected holds the digests of the rejected revisions.
	rejected sets.Set[string]

	mu sync.Mutex
	// approved holds the markers of the approved revisions, and arrived those that a cluster has received.
	approved, arrived sets.Set[string]
	violations        sets.Set[string]
}

// nobodyDeploysUnapprovedCode checks these invariants while teams perform random actions:
//   - A cluster receives a write only after an approver has approved a revision that contains it.
//   - Every image that a cluster receives has a digest.
//   - The hub accepts no order for a rejected revision.
//   - The hub accepts no image or command in a kind that revisions do not cover.
func (f *fleet) nobodyDeploysUnapprovedCode(t *testing.T) {
	if *sequences == 0 {
		t.Skip("`make test-access` runs it")
	}
	covered := append(slices.Collect(maps.Keys(codeInOtherKinds)), "Placement", "ReleaseOrder")
	for _, resource := range kinds.WrittenBy(kinds.Teams) {
		if !slices.ContainsFunc(covered, func(kind string) bool { return sample{name: kind + " a"}.resource() == resource }) {
			t.Errorf("the random actions omit %s", resource)
		}
	}
	arrivals := 0
	for _, s := range f.runSequences(t, true, *first, *sequences) {
		if arrivals += s.arrived.Len(); s.violations.Len() > 0 {
			t.Errorf("%s violates invariants:\n%s\nafter these actions:\n%s", s.name, strings.Join(sets.List(s.violations), "\n"), strings.Join(s.log, "\n"))
		}
	}
	if t.Logf("%d sequences released %d approved writes", *sequences, arrivals); arrivals == 0 {
		t.Error("no sequence released anything")
	}
	if control := f.runSequences(t, false, 1, 1)[0]; control.approved.IsSuperset(control.arrived) {
		t.Error("the check finds nothing in a namespace that requires no approvals")
	}
}

func (f *fleet) runSequences(t *testing.T, required bool, first uint64, count int) (all []*sequence) {
	for seed := first; seed < first+uint64(count); seed++ {
		all = append(all, &sequence{
			fleet: f, Rand: rand.New(rand.NewPCG(seed, 0)), name: fmt.Sprintf("approvals-%t-%d", required, seed),
			rejected: sets.New[string](), approved: sets.New[string](), arrived: sets.New[string](), violations: sets.New[string](),
		})
	}
	for together := range slices.Chunk(all, 8) {
		var running sync.WaitGroup
		for _, s := range together {
			running.Go(func() { t.Run(s.name, func(t *testing.T) { s.run(t, required) }) })
		}
		running.Wait()
	}
	return all
}

func (s *sequence) pick(of ...string) string { return of[s.IntN(len(of))] }

func (s *sequence) marker() string {
	s.writes++
	return fmt.Sprint("code-", s.writes)
}

func (s *sequence) violate(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.violations.Insert(fmt.Sprintf(format, args...))
}

// record logs an action, and reports whether the hub has accepted it.
func (s *sequence) record(t *testing.T, action string, err error) bool {
	if apierrors.IsInternalError(err) {
		t.Errorf("%s: %v", action, err)
	}
	s.log = append(s.log, fmt.Sprintf("%s: %.160v", action, fmt.Sprint(err)))
	return err == nil
}

// run starts with an unstaged Placement, and with a staged one whose hook and RoleBinding are exempt from its revisions.
func (s *sequence) run(t *testing.T, required bool) {
	s.templateKinds = []string{"ConfigMap", "RoleBinding", s.pick("Secret", "Service", "Deployment", "Job", "CronJob")}
	s.team, s.approver = s.gatewayTeam(t, s.name), s.holder(t, s.name+"-approver", "tripod:approver")
	defer func() { must(t, s.root.delete(t.Context(), "Namespace "+s.name)) }() // The agents would retry its Datasets forever.
	s.team.creates(t, manifest("ConfigMap "+s.name+"/a", "", ownedBy("staged")), manifest("ConfigMap "+s.name+"/b", "", ownedBy("unstaged")),
		manifest("ConfigMap "+s.name+"/a-credentials", "", ownedBy("staged"), "annotations: {helm.sh/hook: pre-install}"),
		manifest("RoleBinding "+s.name+"/a", binds("ClusterRole", "view", "friend"), ownedBy("staged")),
		manifest("Placement "+s.name+"/staged", s.placementSpec("staged", forOrders)), manifest("Placement "+s.name+"/unstaged", s.placementSpec("unstaged", "")))
	s.team.awaitRelease(t, "Placement "+s.name+"/staged", 1)
	s.north.awaits(t, "ConfigMap "+s.name+"/b", there)
	if required {
		s.enableApprovals(t, s.team, s.name)
	}
	defer s.watchCluster(t)()
	actions := []func(*testing.T){
		s.writeTemplate, s.writeTemplate, s.writeTemplate, s.writeTemplate, s.writePlacement, s.writePlacement, s.requestRelease, s.order, s.order,
		s.writeOtherKind, s.writeThroughGateway,
	}
	for range 48 {
		if actions[s.IntN(len(actions))](t); s.IntN(4) == 0 { // The other actions race with the controllers.
			s.settle(t)
		}
	}
	s.settle(t)
}

// watchCluster checks every version of the cluster's objects, until the returned function is called.
func (s *sequence) watchCluster(t *testing.T) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var watching sync.WaitGroup
	for _, kind := range s.templateKinds {
		objects, _ := s.north.at(manifest(kind+" "+s.name+"/", ""))
		list, err := objects.List(ctx, metav1.ListOptions{})
		must(t, err)
		watcher, err := watchtools.NewRetryWatcherWithContext(ctx, list.GetResourceVersion(), &cache.ListWatch{WatchFuncWithContext: objects.Watch})
		must(t, err)
		watching.Go(func() {
			for event := range watcher.ResultChan() {
				if object, ok := event.Object.(*unstructured.Unstructured); ok && event.Type != watch.Error {
					s.checkArrival(object)
				} else if ctx.Err() == nil {
					t.Errorf("the watch of %s failed: %v", kind, event.Object)
				}
			}
		})
	}
	return func() {
		cancel()
		watching.Wait()
	}
}

func (s *sequence) checkArrival(object *unstructured.Unstructured) {
	for _, field := range images.Fields(object.Object) {
		if !strings.HasSuffix(field.Image, pinned) {
			s.violate("%s %s arrived with image %s", object.GetKind(), object.GetName(), field.Image)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, marker := range codeMarker.FindAllString(fmt.Sprint(object.Object), -1) {
		if s.arrived.Insert(marker); !s.approved.Has(marker) {
			s.violations.Insert(fmt.Sprintf("%s %s arrived with the unapproved %s", object.GetKind(), object.GetName(), marker))
		}
	}
}

// settle waits until the Placements have stored their templates.
func (s *sequence) settle(t *testing.T) {
	eventually(t, "the Placements of "+s.name+" have settled", func(ctx context.Context) error {
		var placements v1alpha1.PlacementList
		err := s.hub.client.List(ctx, &placements, client.InNamespace(s.name))
		for _, p := range placements.Items {
			released := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReleased)
			if p.DeletionTimestamp == nil && (p.Status.ObservedGeneration != p.Generation || released != nil && released.Reason == v1alpha1.ReasonCollectingChanges) {
				err = errors.Join(err, fmt.Errorf("%s has the status %+v", p.Name, p.Status))
			}
		}
		return err
	})
}

// order creates a ReleaseOrder, which an approver then approves, rejects or ignores.
func (s *sequence) order(t *testing.T) {
	s.settle(t)
	ctx, name := t.Context(), fmt.Sprintf("ReleaseOrder %s/order-%d", s.name, len(s.log))
	p, err := readAs[v1alpha1.Placement](ctx, s.root, "Placement "+s.name+"/"+s.pick("staged", "staged", "second", "unstaged"))
	if err != nil || p.Status.Release == nil {
		return
	}
	target := p.Status.Release.Revision(p.Status.Release.LatestRevision)
	if stored := p.Status.Release.Revisions; s.IntN(4) == 0 {
		target = &stored[s.IntN(len(stored))]
	}
	stages := s.pick(approvalStage, approvalStage, approvalStage, approvalStage, "", "stages: [{name: early}, {name: all, approval: {}}]", "override: BreakGlass, reason: a")
	text := manifest(name, fmt.Sprintf("spec: {applications: [{name: %s, revision: %d}], %s}", p.Name, target.Number, stages))
	if !s.record(t, "create "+text, s.team.create(ctx, text)) {
		return
	}
	if s.rejected.Has(target.Digest) {
		s.violate("the hub accepted %s for a rejected revision", name)
	}
	order := s.awaitOrder(t, name, true)
	if order.Status.Reason != v1alpha1.ReasonApprovalRequired {
		return
	}
	s.record(t, "approve as the requester", s.team.create(ctx, decision(order, v1alpha1.DecisionApprove)))
	for range s.IntN(3) {
		s.writeTemplate(t)
	}
	s.decide(t, name, order, target)
	if rejectedBy := s.awaitOrder(t, name, false).Status.RejectedBy; rejectedBy != "" && target.Number != p.Status.Release.StableRevision {
		s.rejected.Insert(target.Digest)
	}
	s.record(t, "delete "+name, s.team.delete(ctx, name))
}

func (s *sequence) decide(t *testing.T, name string, order *v1alpha1.ReleaseOrder, target *v1alpha1.PlacementRevision) {
	ctx := t.Context()
	switch s.pick("approve", "approve", "approve", "reject", "abort") {
	case "approve":
		secret, err := readAs[corev1.Secret](ctx, s.root, "Secret "+s.name+"/"+revision.SecretName(target.Digest))
		must(t, err)
		content, err := revision.Decode(secret)
		must(t, err)
		text, err := json.Marshal(content)
		must(t, err)
		s.mu.Lock()
		s.approved.Insert(codeMarker.FindAllString(string(text), -1)...)
		s.mu.Unlock()
		s.record(t, "approve", s.approver.create(ctx, decision(order, v1alpha1.DecisionApprove)))
	case "reject":
		s.record(t, "reject", s.approver.create(ctx, decision(order, v1alpha1.DecisionReject)))
	default:
		s.record(t, "abort", s.team.patch(ctx, name, "spec: {control: {state: Aborted}}"))
	}
}

// awaitOrder returns an order when it has finished, or optionally when it waits for an approval.
func (s *sequence) awaitOrder(t *testing.T, name string, orApprovalRequest bool) (order *v1alpha1.ReleaseOrder) {
	eventually(t, name+" has finished", func(ctx context.Context) (err error) {
		if order, err = readAs[v1alpha1.ReleaseOrder](ctx, s.root, name); err != nil ||
			order.Status.Finished() || orApprovalRequest && order.Status.Reason == v1alpha1.ReasonApprovalRequired {
			return err
		}
		return fmt.Errorf("%s, after these actions:\n%s", order.Status.Message, strings.Join(s.log, "\n"))
	})
	return order
}
