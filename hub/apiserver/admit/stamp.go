package admit

import (
	"context"
	"errors"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/admission/initializer"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/client-go/dynamic"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/apiserver/filters"
)

// maxApproverGroups is the limit of the kind's schema.
const maxApproverGroups = 64

// stamp writes who made an Approval or a RecoveryRun, and refuses an approval
// by who asked for the run (docs/safety.md#phases), who may only withdraw, pause and
// resume it. Others need the verb "approve" on runs: who may order one may make Approvals, too, to be
// able to withdraw it.
type stamp struct {
	*admission.Handler
	hub                   dynamic.Interface
	runs, plans, datasets dynamic.NamespaceableResourceInterface
	authorizer            authorizer.Authorizer
}

var (
	_ admission.MutationInterface    = (*stamp)(nil)
	_ admission.ValidationInterface  = (*stamp)(nil)
	_ initializer.WantsDynamicClient = (*stamp)(nil)
	_ initializer.WantsAuthorizer    = (*stamp)(nil)

	runResource     = v1alpha1.GroupVersion.WithResource("recoveryruns")
	datasetResource = v1alpha1.GroupVersion.WithResource("datasets")
)

func newStamp() *stamp { return &stamp{Handler: admission.NewHandler(admission.Create)} }

func (s *stamp) SetDynamicClient(client dynamic.Interface) {
	s.hub = client
	s.runs, s.datasets = client.Resource(runResource), client.Resource(datasetResource)
	s.plans = client.Resource(v1alpha1.GroupVersion.WithResource("recoveryplans"))
}

func (s *stamp) SetAuthorizer(a authorizer.Authorizer) { s.authorizer = a }

func (s *stamp) ValidateInitialization() error {
	if s.runs == nil || s.datasets == nil || s.authorizer == nil {
		return errors.New("the plugin needs an API client and an authorizer. Report this as a bug")
	}
	return nil
}

// Admit overwrites what the client claims with what the server knows.
func (s *stamp) Admit(ctx context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	object, ok := a.GetObject().(*unstructured.Unstructured)
	if !ok || a.GetSubresource() != "" {
		return nil
	}
	who := a.GetUserInfo()
	switch a.GetResource().GroupResource() {
	case v1alpha1.Resource("approvals"):
		if order, ok := releaseOrderOf(object); ok {
			return s.stampReleaseApproval(ctx, object, order, who)
		}
		if err := s.bind(ctx, object); err != nil || holdsSignature(a) {
			return err
		}
		groups, err := s.keptGroups(ctx, object, who.GetGroups())
		if err != nil {
			return apierrors.NewInternalError(err)
		}
		return setSpec(object, map[string]any{"approver": who.GetName(), "approverGroups": anys(groups)})
	case v1alpha1.Resource("recoveryruns"):
		if filters.IsHub(who) {
			return nil // the engine itself: no person asked
		}
		for _, field := range []string{"parent", "parentUID"} {
			if parent, _, _ := unstructured.NestedString(object.Object, "spec", field); parent != "" {
				return admission.NewForbidden(a,
					fmt.Errorf("spec.%s (%q) must be omitted, because only the hub can create child runs", field, parent))
			}
		}
		if _, stated, _ := unstructured.NestedFieldNoCopy(object.Object, "spec", "regionLoss"); stated {
			return admission.NewForbidden(a, errors.New("spec.regionLoss must be omitted, because two operators must sign it. Use tripodctl region declare-lost"))
		}
		names := map[string]any{"requester": who.GetName()}
		unstructured.RemoveNestedField(object.Object, "spec", "impersonator")
		if name := filters.Impersonator(ctx); name != "" {
			names["impersonator"] = name
		}
		return setSpec(object, names)
	}
	return nil
}

// holdsSignature is true for an Approval in which the hub records an operator's verified signature.
func holdsSignature(a admission.Attributes) bool {
	object, ok := a.GetObject().(*unstructured.Unstructured)
	if !ok || !filters.IsHub(a.GetUserInfo()) {
		return false
	}
	step, _, _ := unstructured.NestedString(object.Object, "spec", "step")
	return step == v1alpha1.StepConfirmLoss
}

// keptGroups are as many of an approver's groups as an Approval holds, first those that its
// run or the run's plan asks for.
func (s *stamp) keptGroups(ctx context.Context, approval *unstructured.Unstructured, groups []string) ([]string, error) {
	if len(groups) <= maxApproverGroups {
		return groups, nil
	}
	asked := sets.New[string]()
	name, _, _ := unstructured.NestedString(approval.Object, "spec", "run")
	for _, source := range []struct {
		objects dynamic.ResourceInterface
		part    string
	}{{s.runs, "status"}, {s.plans, "spec"}} {
		object, err := source.objects.Get(ctx, name, metav1.GetOptions{})
		if name == "" || apierrors.IsNotFound(err) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read the approver groups that %s requires: %w", name, err)
		}
		named, _, _ := unstructured.NestedStringSlice(object.Object, source.part, "approvals", "groups")
		asked.Insert(named...)
		name, _, _ = unstructured.NestedString(object.Object, "spec", "plan")
	}
	return limitGroups(groups, asked), nil
}

// limitGroups returns as many groups as an Approval holds, first the required ones.
func limitGroups(groups []string, required sets.Set[string]) []string {
	kept := append(sets.List(required.Intersection(sets.New(groups...))), slices.DeleteFunc(slices.Clone(groups), required.Has)...)
	return kept[:min(len(kept), maxApproverGroups)]
}

// bind writes the UID of its run into an approval that has none. Validate judges an
// approval without a run, as that of a discard is.
func (s *stamp) bind(ctx context.Context, approval *unstructured.Unstructured) error {
	name, _, _ := unstructured.NestedString(approval.Object, "spec", "run")
	given, _, _ := unstructured.NestedString(approval.Object, "spec", "runUID")
	if given != "" || name == "" {
		return nil
	}
	run, err := s.runs.Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return apierrors.NewInternalError(fmt.Errorf("cannot read run %q for its UID: %w", name, err))
	}
	return setSpec(approval, map[string]any{"runUID": string(run.GetUID())})
}

// Validate refuses an approval that is no second person's, or is meant for another run.
func (s *stamp) Validate(ctx context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	object, ok := a.GetObject().(*unstructured.Unstructured)
	if !ok || a.GetSubresource() != "" || a.GetResource().GroupResource() != v1alpha1.Resource("approvals") || holdsSignature(a) {
		return nil
	}
	if filters.Impersonator(ctx) != "" {
		return admission.NewForbidden(a,
			fmt.Errorf("an approval cannot be given while impersonating user %q. Use your own credentials, and do not impersonate (--as)",
				a.GetUserInfo().GetName()))
	}
	if order, ok := releaseOrderOf(object); ok {
		return s.validateReleaseApproval(ctx, a, order)
	}
	name, _, _ := unstructured.NestedString(object.Object, "spec", "run") // the schema has checked the type
	uid, _, _ := unstructured.NestedString(object.Object, "spec", "runUID")
	may := s.mayApprove(ctx, a, name)
	run, err := s.runs.Get(ctx, name, metav1.GetOptions{})
	if v1alpha1.NamesDataset(name) && uid == "" && apierrors.IsNotFound(err) {
		if may != nil {
			return may
		}
		return s.validateDatasetApproval(ctx, a, name)
	}
	if apierrors.IsNotFound(err) {
		return admission.NewForbidden(a, fmt.Errorf("there is no run %q. To list the runs: tripodctl runs", name))
	}
	if err != nil {
		return apierrors.NewInternalError(fmt.Errorf("cannot read run %q to check its requester: %w", name, err))
	}
	if uid != string(run.GetUID()) {
		return admission.NewForbidden(a,
			fmt.Errorf("spec.runUID %q is not the UID of run %s. "+
				"Review `tripodctl run %[2]s` and decide again", uid, name))
	}
	ordered, err := typedObject[v1alpha1.RecoveryRun](run)
	if err != nil {
		return apierrors.NewInternalError(err)
	}
	decision, _, _ := unstructured.NestedString(object.Object, "spec", "decision")
	step, _, _ := unstructured.NestedString(object.Object, "spec", "step")
	steers := step == v1alpha1.StepResume || step == v1alpha1.StepRetry // the engine counts neither as an approval of the requester's
	asked := ordered.Spec.OrderedBy(a.GetUserInfo().GetName())
	switch {
	case step == v1alpha1.StepEnd && ordered.Spec.Action.Drains():
		return s.mayEnd(ctx, a, name)
	case asked && (decision == string(v1alpha1.DecisionReject) || steers):
		return nil
	case asked:
		return admission.NewForbidden(a, fmt.Errorf("user %q requested run %q and therefore cannot approve it; a different user must approve it",
			a.GetUserInfo().GetName(), name))
	default:
		return may
	}
}

// mayApprove refuses who has no right to decide upon the run.
func (s *stamp) mayApprove(ctx context.Context, a admission.Attributes, run string) error {
	decision, reason, err := s.authorizer.Authorize(ctx, authorizer.AttributesRecord{
		User: a.GetUserInfo(), Verb: "approve", APIGroup: runResource.Group, APIVersion: runResource.Version,
		Resource: runResource.Resource, Name: run, ResourceRequest: true,
	})
	if err != nil {
		return apierrors.NewInternalError(fmt.Errorf("cannot check whether user %q may approve run %q: %w", a.GetUserInfo().GetName(), run, err))
	}
	if decision != authorizer.DecisionAllow {
		return admission.NewForbidden(a,
			fmt.Errorf("user %q may not approve or reject this run. That requires the RBAC verb \"approve\" on recoveryruns, "+
				"which the role %s grants %s",
				a.GetUserInfo().GetName(), "tripod:approver", reason))
	}
	return nil
}

// mayEnd lets every operator end a maintenance, not only its requester, because a maintenance outlasts a shift.
func (s *stamp) mayEnd(ctx context.Context, a admission.Attributes, run string) error {
	decision, _, err := s.authorizer.Authorize(ctx, authorizer.AttributesRecord{
		User: a.GetUserInfo(), Verb: "update", APIGroup: runResource.Group, APIVersion: runResource.Version,
		Resource: runResource.Resource, Name: run, ResourceRequest: true,
	})
	switch {
	case decision == authorizer.DecisionAllow:
		return nil
	case err != nil:
		return apierrors.NewInternalError(fmt.Errorf("cannot check whether %q may end maintenance %q: %w", a.GetUserInfo().GetName(), run, err))
	}
	return admission.NewForbidden(a, fmt.Errorf(
		"user %q may not end maintenance %s. That requires the RBAC verb \"update\" on recoveryruns, which the role tripod:operator grants",
		a.GetUserInfo().GetName(), run))
}

func setSpec(object *unstructured.Unstructured, values map[string]any) error {
	for key, value := range values {
		if err := unstructured.SetNestedField(object.Object, value, "spec", key); err != nil {
			return apierrors.NewBadRequest("the field spec must be a YAML or JSON object")
		}
	}
	return nil
}

func anys(texts []string) []any {
	all := make([]any, len(texts))
	for i, text := range texts {
		all[i] = text
	}
	return all
}
