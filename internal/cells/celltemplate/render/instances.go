package render

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// annotationIndex holds a cell's index on its Dataset, so that a re-created KeySpace gives the cell the same one.
const annotationIndex = "tripod.dev/cell-index"

// Fleet is the state of the hub that rendering depends on. The zero value suffices to validate a template.
type Fleet struct {
	// Cluster returns nil for an unknown cluster.
	Cluster func(name string) *v1alpha1.Cluster
	// Applications and Datasets are those of the KeySpace's namespace.
	Applications []v1alpha1.Application
	Datasets     []v1alpha1.Dataset
}

func (f Fleet) site(name string) v1alpha1.Place {
	if f.Cluster != nil {
		if c := f.Cluster(name); c != nil {
			return v1alpha1.Place{Cluster: name, Center: c.Spec.Center, Region: c.Spec.Region}
		}
	}
	return v1alpha1.Place{Cluster: name}
}

// DatasetOf returns the stored PostgreSQL Dataset of a cell, or nil.
func (f Fleet) DatasetOf(cell string) *v1alpha1.Dataset {
	app := slices.IndexFunc(f.Applications, func(a v1alpha1.Application) bool { return a.Name == cell })
	for i := range f.Datasets {
		if d := &f.Datasets[i]; app >= 0 && d.Spec.Driver == driverPostgreSQL && slices.Contains(f.Applications[app].Spec.Datasets, d.Name) {
			return d
		}
	}
	return nil
}

// assignInstances gives each cell from the template an index and a home. A removed cell keeps its entry, because its
// objects still use the ports that were derived from its index.
func assignInstances(k *v1alpha1.KeySpace, fleet Fleet) ([]v1alpha1.CellInstance, error) {
	instances := knownInstances(k, fleet)
	var nextIndex int32
	homes := map[string]string{}
	for _, instance := range instances {
		nextIndex, homes[instance.Name] = max(nextIndex, instance.Index+1), instance.Home
	}
	for _, cell := range k.Spec.Cells {
		if fromTemplate(k, cell) {
			homes[cell.Name] = cmp.Or(cell.Home, homes[cell.Name])
		} else if dataset := fleet.DatasetOf(cell.Name); dataset != nil {
			homes[cell.Name] = dataset.Home()
		}
	}
	for _, cell := range k.Spec.Cells {
		if !fromTemplate(k, cell) {
			continue
		}
		i := slices.IndexFunc(instances, func(instance v1alpha1.CellInstance) bool { return instance.Name == cell.Name })
		if i < 0 {
			i, instances = len(instances), append(instances, v1alpha1.CellInstance{Name: cell.Name, Index: nextIndex})
			nextIndex++
		}
		home, err := chooseHome(k, fleet, instances[i], homes)
		if err != nil {
			return nil, err
		}
		instances[i].Home, homes[cell.Name] = home, home
	}
	return instances, nil
}

// knownInstances adds to status.instances the cells that an earlier KeySpace of the same name has created.
func knownInstances(k *v1alpha1.KeySpace, fleet Fleet) []v1alpha1.CellInstance {
	instances := slices.Clone(k.Status.Instances)
	for _, d := range fleet.Datasets {
		index, err := strconv.ParseUint(d.Annotations[annotationIndex], 10, 16)
		found := v1alpha1.CellInstance{Name: d.Labels[v1alpha1.LabelCell], Index: int32(index), Home: d.Home()}
		if err == nil && d.Labels[v1alpha1.LabelKeySpace] == k.Name &&
			!slices.ContainsFunc(instances, func(known v1alpha1.CellInstance) bool { return known.Name == found.Name || known.Index == found.Index }) {
			instances = append(instances, found)
		}
	}
	return instances
}

// chooseHome keeps a cell's entry of homes while that cluster is a member of the Dataset. Otherwise it returns the member
// whose center has the fewest cells of the same role.
func chooseHome(k *v1alpha1.KeySpace, fleet Fleet, instance v1alpha1.CellInstance, homes map[string]string) (string, error) {
	spec := k.Cell(instance.Name)
	instance.Home = homes[instance.Name]
	cell, err := expandCell(k, instance)
	switch {
	case err != nil:
		return "", err
	case len(cell.Dataset.Spec.Members) == 0 || cell.Dataset.Member("") != nil:
		return "", fmt.Errorf("the hub cannot choose a cluster for the primary of cell %s. "+
			"In the template's Dataset, list the replicas in spec.members, each with a cluster name", cell.Name)
	case cell.Dataset.Member(instance.Home) != nil:
		return instance.Home, nil
	case spec.Home != "":
		return "", fmt.Errorf("cell %s should run its primary in its home cluster %s, but the template's Dataset has no replica there. "+
			"Add that cluster to the Dataset's spec.members, or change the cell's home",
			cell.Name, spec.Home)
	}
	inCenter, inCluster := map[string]int{}, map[string]int{}
	for _, other := range k.Spec.Cells {
		if home := homes[other.Name]; home != "" && other.Name != spec.Name && other.Role == spec.Role {
			inCenter[fleet.site(home).Center]++
			inCluster[home]++
		}
	}
	return slices.MinFunc(cell.Dataset.Spec.Members, func(a, b v1alpha1.DatasetMember) int {
		return cmp.Or(inCenter[fleet.site(a.Cluster).Center]-inCenter[fleet.site(b.Cluster).Center], inCluster[a.Cluster]-inCluster[b.Cluster])
	}).Cluster, nil
}
