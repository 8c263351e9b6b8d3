package snapshot

import (
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// index finds the objects of one snapshot by name, so that a turn's cost is linear in the number of
// applications.
type index struct {
	applications map[types.NamespacedName]*v1alpha1.Application
	datasets     map[types.NamespacedName]*v1alpha1.Dataset
	Services     map[types.NamespacedName]*v1alpha1.GlobalService
	placements   map[types.NamespacedName]*v1alpha1.Placement
	// owner is the application of each dataset.
	owner map[types.NamespacedName]*v1alpha1.Application
	runs  map[string]*v1alpha1.RecoveryRun
	// RunsOf are the runs of an application, in the order of the snapshot.
	RunsOf   map[types.NamespacedName][]*v1alpha1.RecoveryRun
	PlanRuns []*v1alpha1.RecoveryRun
	// Maintenances are the maintenance runs that have not ended.
	Maintenances []*v1alpha1.RecoveryRun
	// RegionLoss is the latest of them that has begun on a statement, or nil. statedLosses indexes that statement.
	RegionLoss   *v1alpha1.RecoveryRun
	statedLosses map[types.NamespacedName]*v1alpha1.DatasetLoss
	// SlotRuns are the unfinished runs that move slots. They move no primary, so RunsOf omits them.
	SlotRuns []*v1alpha1.RecoveryRun
	// Referenced holds the runs that a dataset names, or that have created an application's run.
	Referenced map[*v1alpha1.RecoveryRun]bool
	// Calling holds the runs that have created the run of another plan.
	Calling map[*v1alpha1.RecoveryRun]bool
	// Rejections is indexed by application, or by plan if the run ended before it selected applications.
	Rejections     map[types.NamespacedName][]Rejection
	PlanRejections map[string][]Rejection
	// Approvals holds the approvals of the run that currently has a name, or of a discard.
	Approvals map[string][]*v1alpha1.Approval
	// Policies are the BackupPolicies of each application that use Velero.
	Policies map[types.NamespacedName][]*v1alpha1.BackupPolicy
	// datasetsByNamespace holds the datasets of each namespace in which a dataset moves by restore.
	datasetsByNamespace map[string][]string
	Automatic           []automaticPlan
	graph               *Graph // built on first use
}

func NewIndex(s *Snapshot) *index {
	ix := &index{
		applications:   make(map[types.NamespacedName]*v1alpha1.Application, len(s.Applications)),
		datasets:       make(map[types.NamespacedName]*v1alpha1.Dataset, len(s.Datasets)),
		Services:       make(map[types.NamespacedName]*v1alpha1.GlobalService, len(s.Services)),
		placements:     make(map[types.NamespacedName]*v1alpha1.Placement, len(s.Placements)),
		owner:          make(map[types.NamespacedName]*v1alpha1.Application, len(s.Datasets)),
		runs:           make(map[string]*v1alpha1.RecoveryRun, len(s.Runs)),
		RunsOf:         make(map[types.NamespacedName][]*v1alpha1.RecoveryRun, len(s.Applications)),
		Referenced:     map[*v1alpha1.RecoveryRun]bool{},
		Calling:        map[*v1alpha1.RecoveryRun]bool{},
		Rejections:     map[types.NamespacedName][]Rejection{},
		PlanRejections: map[string][]Rejection{},
		Automatic:      automaticPlans(s.Plans),
		Approvals:      make(map[string][]*v1alpha1.Approval, len(s.Approvals)),
	}
	for _, app := range s.Applications {
		ix.applications[Key(app)] = app
		for _, name := range app.DatasetNames() {
			d := types.NamespacedName{Namespace: app.Namespace, Name: name}
			if ix.owner[d] == nil {
				ix.owner[d] = app
			}
		}
	}
	for _, d := range s.Datasets {
		ix.datasets[Key(d)] = d
	}
	for _, g := range s.Services {
		ix.Services[Key(g)] = g
	}
	for _, p := range s.Placements {
		ix.placements[Key(p)] = p
	}
	ix.addRuns(s)
	ix.addRegionLoss()
	ix.addBackups(s)
	return ix
}

func (ix *index) addBackups(s *Snapshot) {
	ix.Policies, ix.datasetsByNamespace = map[types.NamespacedName][]*v1alpha1.BackupPolicy{}, map[string][]string{}
	for _, p := range s.Policies {
		if p.IsContinuous() {
			continue
		}
		app := types.NamespacedName{Namespace: p.Namespace, Name: p.Spec.Application}
		ix.Policies[app] = append(ix.Policies[app], p)
	}
	for _, d := range s.Datasets {
		if s.TraitsOf(d).WholeNamespace {
			ix.datasetsByNamespace[d.Namespace] = nil
		}
	}
	for _, d := range s.Datasets {
		if names, taken := ix.datasetsByNamespace[d.Namespace]; taken {
			ix.datasetsByNamespace[d.Namespace] = append(names, d.Name)
		}
	}
}

// OtherInNamespace returns another dataset in the namespace of a dataset that covers its whole namespace, or is
// empty.
func (ix *index) OtherInNamespace(d *v1alpha1.Dataset) string {
	for _, name := range ix.datasetsByNamespace[d.Namespace] {
		if name != d.Name {
			return name
		}
	}
	return ""
}

func (ix *index) addRuns(s *Snapshot) {
	for _, r := range s.Runs {
		ix.runs[r.Name] = r
		if IsAutomaticFailover(r) {
			ix.addRejections(r)
		}
		if r.Spec.Action.Drains() {
			if !Finished(r.Status.Phase) {
				ix.Maintenances = append(ix.Maintenances, r)
			}
			continue
		}
		if r.Spec.Slots != nil {
			if !Finished(r.Status.Phase) {
				ix.SlotRuns = append(ix.SlotRuns, r)
			}
			continue
		}
		if r.Spec.ForPlan() {
			ix.PlanRuns = append(ix.PlanRuns, r)
			continue
		}
		app := ApplicationKey(r.Spec.Application)
		ix.RunsOf[app] = append(ix.RunsOf[app], r)
	}
	for _, r := range s.Runs {
		if parent := ix.ParentOf(r); parent != nil && r.Spec.ForPlan() {
			ix.Calling[parent] = true
		} else if parent != nil {
			ix.Referenced[parent] = true
		}
	}
	for _, d := range s.Datasets {
		if r := ix.runs[d.Status.Run]; r != nil && (d.Status.RunUID == "" || d.Status.RunUID == r.UID) {
			ix.Referenced[r] = true
		}
	}
	for _, a := range s.Approvals {
		if r := ix.runs[a.Spec.Run]; r == nil && a.Spec.RunUID == "" || r != nil && refersTo(a, a.Spec.RunUID, r) {
			ix.Approvals[a.Spec.Run] = append(ix.Approvals[a.Spec.Run], a)
		}
	}
}

// Index returns the turn's index, or builds one for a single call.
func (s *Snapshot) Index() *index {
	if s.CachedIndex != nil {
		return s.CachedIndex
	}
	return NewIndex(s)
}

func ApplicationKey(ref v1alpha1.ApplicationReference) types.NamespacedName {
	return types.NamespacedName{Namespace: ref.Namespace, Name: ref.Name}
}

// EntryKey returns the application of an entry in a plan run.
func EntryKey(a *v1alpha1.RunApplication) types.NamespacedName {
	return types.NamespacedName{Namespace: a.Namespace, Name: a.Name}
}

func (s *Snapshot) FindApplication(name types.NamespacedName) *v1alpha1.Application {
	return s.Index().applications[name]
}

func (s *Snapshot) FindDataset(name types.NamespacedName) *v1alpha1.Dataset {
	return s.Index().datasets[name]
}

func (s *Snapshot) FindPlacement(namespace, name string) *v1alpha1.Placement {
	return s.Index().placements[types.NamespacedName{Namespace: namespace, Name: name}]
}

func (s *Snapshot) FindRun(name string) *v1alpha1.RecoveryRun { return s.Index().runs[name] }

// KeySpaceOf returns the KeySpace whose slots a run moves, or nil.
func (s *Snapshot) KeySpaceOf(run *v1alpha1.RecoveryRun) *v1alpha1.KeySpace {
	for _, k := range s.KeySpaces {
		if run.Spec.Slots != nil && k.Name == run.Spec.Slots.KeySpace && k.Namespace == run.Spec.Application.Namespace {
			return k
		}
	}
	return nil
}

func (s *Snapshot) ApplicationOf(d *v1alpha1.Dataset) *v1alpha1.Application {
	return s.Index().owner[Key(d)]
}

func (s *Snapshot) DatasetsOf(app *v1alpha1.Application) []*v1alpha1.Dataset {
	ix := s.Index()
	var all []*v1alpha1.Dataset
	for _, name := range app.DatasetNames() {
		if d := ix.datasets[types.NamespacedName{Namespace: app.Namespace, Name: name}]; d != nil {
			all = append(all, d)
		}
	}
	return all
}

func (s *Snapshot) ServicesOf(app *v1alpha1.Application) []*v1alpha1.GlobalService {
	ix := s.Index()
	var all []*v1alpha1.GlobalService
	for _, name := range app.Spec.Services {
		if g := ix.Services[types.NamespacedName{Namespace: app.Namespace, Name: name}]; g != nil && !slices.Contains(all, g) {
			all = append(all, g)
		}
	}
	return all
}
