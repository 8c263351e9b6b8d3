package failover

import (
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// index finds the objects of one snapshot by name: a turn over a thousand
// applications must not look through a thousand objects for each.
type index struct {
	applications map[types.NamespacedName]*v1alpha1.Application
	datasets     map[types.NamespacedName]*v1alpha1.Dataset
	services     map[types.NamespacedName]*v1alpha1.GlobalService
	placements   map[types.NamespacedName]*v1alpha1.Placement
	// owner is the application of each dataset.
	owner map[types.NamespacedName]*v1alpha1.Application
	runs  map[string]*v1alpha1.RecoveryRun
	// runsOf are the runs of an application, in the order of the snapshot.
	runsOf   map[types.NamespacedName][]*v1alpha1.RecoveryRun
	planRuns []*v1alpha1.RecoveryRun
	// maintenances are the maintenance runs that have not ended.
	maintenances []*v1alpha1.RecoveryRun
	// traced are the runs that a dataset names, or that have made the run of an application.
	traced map[*v1alpha1.RecoveryRun]bool
	// calling are the runs that have made the run of another plan.
	calling map[*v1alpha1.RecoveryRun]bool
	// vetoes are filed by application, and by plan where a run ended before it chose any.
	vetoes     map[types.NamespacedName][]veto
	planVetoes map[string][]veto
	// approvals are the words about the run that has a name now, or about a discard.
	approvals map[string][]*v1alpha1.Approval
	// policies are the BackupPolicies of each application.
	policies map[types.NamespacedName][]*v1alpha1.BackupPolicy
	// tenants are the datasets of each namespace, where one of them moves by restore.
	tenants   map[string][]string
	automatic []automaticPlan
	graph     *graph // made when it is asked for
}

func newIndex(s *Snapshot) *index {
	ix := &index{
		applications: make(map[types.NamespacedName]*v1alpha1.Application, len(s.Applications)),
		datasets:     make(map[types.NamespacedName]*v1alpha1.Dataset, len(s.Datasets)),
		services:     make(map[types.NamespacedName]*v1alpha1.GlobalService, len(s.Services)),
		placements:   make(map[types.NamespacedName]*v1alpha1.Placement, len(s.Placements)),
		owner:        make(map[types.NamespacedName]*v1alpha1.Application, len(s.Datasets)),
		runs:         make(map[string]*v1alpha1.RecoveryRun, len(s.Runs)),
		runsOf:       make(map[types.NamespacedName][]*v1alpha1.RecoveryRun, len(s.Applications)),
		traced:       map[*v1alpha1.RecoveryRun]bool{},
		calling:      map[*v1alpha1.RecoveryRun]bool{},
		vetoes:       map[types.NamespacedName][]veto{},
		planVetoes:   map[string][]veto{},
		automatic:    automaticPlans(s.Plans),
		approvals:    make(map[string][]*v1alpha1.Approval, len(s.Approvals)),
	}
	for _, app := range s.Applications {
		ix.applications[key(app)] = app
		for _, name := range app.DatasetNames() {
			d := types.NamespacedName{Namespace: app.Namespace, Name: name}
			if ix.owner[d] == nil {
				ix.owner[d] = app
			}
		}
	}
	for _, d := range s.Datasets {
		ix.datasets[key(d)] = d
	}
	for _, g := range s.Services {
		ix.services[key(g)] = g
	}
	for _, p := range s.Placements {
		ix.placements[key(p)] = p
	}
	ix.fileRuns(s)
	ix.fileBackups(s)
	return ix
}

func (ix *index) fileBackups(s *Snapshot) {
	ix.policies, ix.tenants = map[types.NamespacedName][]*v1alpha1.BackupPolicy{}, map[string][]string{}
	for _, p := range s.Policies {
		app := types.NamespacedName{Namespace: p.Namespace, Name: p.Spec.Application}
		ix.policies[app] = append(ix.policies[app], p)
	}
	for _, d := range s.Datasets {
		if s.traits(d).WholeNamespace {
			ix.tenants[d.Namespace] = nil
		}
	}
	for _, d := range s.Datasets {
		if names, taken := ix.tenants[d.Namespace]; taken {
			ix.tenants[d.Namespace] = append(names, d.Name)
		}
	}
}

// neighbour is another dataset in the namespace of one that is its whole namespace, or empty.
func (ix *index) neighbour(d *v1alpha1.Dataset) string {
	for _, name := range ix.tenants[d.Namespace] {
		if name != d.Name {
			return name
		}
	}
	return ""
}

func (ix *index) fileRuns(s *Snapshot) {
	for _, r := range s.Runs {
		ix.runs[r.Name] = r
		if byEngine(r) {
			ix.noteVetoes(r)
		}
		if r.Spec.Action == v1alpha1.ActionMaintenance {
			if !Finished(r.Status.Phase) {
				ix.maintenances = append(ix.maintenances, r)
			}
			continue
		}
		if r.Spec.ForPlan() {
			ix.planRuns = append(ix.planRuns, r)
			continue
		}
		app := applicationKey(r.Spec.Application)
		ix.runsOf[app] = append(ix.runsOf[app], r)
	}
	for _, r := range s.Runs {
		if parent := ix.parentOf(r); parent != nil && r.Spec.ForPlan() {
			ix.calling[parent] = true
		} else if parent != nil {
			ix.traced[parent] = true
		}
	}
	for _, d := range s.Datasets {
		if r := ix.runs[d.Status.Run]; r != nil && (d.Status.RunUID == "" || d.Status.RunUID == r.UID) {
			ix.traced[r] = true
		}
	}
	for _, a := range s.Approvals {
		if r := ix.runs[a.Spec.Run]; r == nil && a.Spec.RunUID == "" || r != nil && refers(a, a.Spec.RunUID, r) {
			ix.approvals[a.Spec.Run] = append(ix.approvals[a.Spec.Run], a)
		}
	}
}

// indexed returns the index that Turn has made, or one for this question alone.
func (s *Snapshot) indexed() *index {
	if s.ix != nil {
		return s.ix
	}
	return newIndex(s)
}

func applicationKey(ref v1alpha1.ApplicationReference) types.NamespacedName {
	return types.NamespacedName{Namespace: ref.Namespace, Name: ref.Name}
}

// entryKey is the application of an entry in a plan's run.
func entryKey(a *v1alpha1.RunApplication) types.NamespacedName {
	return types.NamespacedName{Namespace: a.Namespace, Name: a.Name}
}

func (s *Snapshot) application(name types.NamespacedName) *v1alpha1.Application {
	return s.indexed().applications[name]
}

func (s *Snapshot) dataset(name types.NamespacedName) *v1alpha1.Dataset {
	return s.indexed().datasets[name]
}

func (s *Snapshot) placement(namespace, name string) *v1alpha1.Placement {
	return s.indexed().placements[types.NamespacedName{Namespace: namespace, Name: name}]
}

func (s *Snapshot) run(name string) *v1alpha1.RecoveryRun { return s.indexed().runs[name] }

func (s *Snapshot) applicationOf(d *v1alpha1.Dataset) *v1alpha1.Application {
	return s.indexed().owner[key(d)]
}

func (s *Snapshot) datasetsOf(app *v1alpha1.Application) []*v1alpha1.Dataset {
	ix := s.indexed()
	var all []*v1alpha1.Dataset
	for _, name := range app.DatasetNames() {
		if d := ix.datasets[types.NamespacedName{Namespace: app.Namespace, Name: name}]; d != nil {
			all = append(all, d)
		}
	}
	return all
}

func (s *Snapshot) servicesOf(app *v1alpha1.Application) []*v1alpha1.GlobalService {
	ix := s.indexed()
	var all []*v1alpha1.GlobalService
	for _, name := range app.Spec.Services {
		if g := ix.services[types.NamespacedName{Namespace: app.Namespace, Name: name}]; g != nil && !slices.Contains(all, g) {
			all = append(all, g)
		}
	}
	return all
}
