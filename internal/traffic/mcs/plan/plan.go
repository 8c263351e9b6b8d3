// Package plan decides what one multi-cluster Service needs in one cluster. It is pure, and never
// modifies its inputs. The rules for merging exports are those of KEP-1645.
package plan

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/types"
	mcsv1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"
)

// Local is what one cluster has under one Service name. Absent objects are nil.
type Local struct {
	Cluster string
	types.NamespacedName
	// Excluded says why the namespace does not take part. It is empty if the namespace does.
	Excluded string

	ServiceExport *mcsv1.ServiceExport
	Service       *corev1.Service
	// PodSlices are the EndpointSlices of Service, and NodeIPs has the addresses of their ready nodes.
	PodSlices []*discoveryv1.EndpointSlice
	NodeIPs   map[string][]string

	// These three are found by name, so they may belong to someone else.
	ServiceImport                *mcsv1.ServiceImport
	ExportService, ImportService *corev1.Service
	// Slices are the EndpointSlices that earlier plans created.
	Slices []*discoveryv1.EndpointSlice
}

// State is what the hub knows of a cluster's exports.
type State int

// In the last three states, each importing cluster keeps the exports that it has recorded.
const (
	// Absent clusters are not in the cluster set, and export nothing.
	Absent State = iota
	// Synced clusters export exactly what Fleet.Exports has.
	Synced
	// Syncing clusters have not been read yet. They keep their endpoints.
	Syncing
	// Unreadable clusters are alive, but cannot be read. They keep their endpoints only while no other remote cluster has any.
	Unreadable
	// Lost clusters have no lease, and lose their endpoints.
	Lost
)

// Fleet is what all clusters export under one Service name.
type Fleet struct {
	States map[string]State
	// Exports are those of the Synced clusters.
	Exports []Export
}

// Plan has the next writes. Some writes need a value that the API server allocates, so a
// cluster reaches its desired state after a few plans.
type Plan struct {
	local  Local
	states map[string]State
	// exports are ordered by precedence, and include own unless that is nil.
	exports []Export
	own     *Export
	// spec is the result of merging exports. It has no IPs.
	spec mcsv1.ServiceImportSpec
}

// New merges the cluster's own export with those of the fleet.
func New(local Local, fleet Fleet) *Plan {
	p := &Plan{local: local, states: fleet.States, own: local.Export()}
	if local.Excluded != "" || foreign(local.ServiceImport) {
		return p
	}
	p.exports = slices.Clone(fleet.Exports)
	for _, e := range RecordedExports(local.ServiceImport) {
		if state := fleet.States[e.Cluster]; state != Absent && state != Synced {
			p.exports = append(p.exports, e)
		}
	}
	p.exports = slices.DeleteFunc(p.exports, func(e Export) bool { return e.Cluster == local.Cluster })
	if p.own != nil {
		p.exports = append(p.exports, *p.own)
	}
	slices.SortFunc(p.exports, func(a, b Export) int {
		return cmp.Or(cmp.Compare(a.Created, b.Created), cmp.Compare(a.Cluster, b.Cluster))
	})
	if len(p.exports) > 0 {
		p.spec = merge(p.exports, local.ImportService)
	}
	return p
}

// RecordedExports returns the exports from which a ServiceImport was made, without their backends.
func RecordedExports(serviceImport *mcsv1.ServiceImport) (exports []Export) {
	if serviceImport == nil || json.Unmarshal([]byte(serviceImport.Annotations[annotationExports]), &exports) != nil {
		return nil
	}
	return slices.DeleteFunc(exports, func(e Export) bool { return len(e.Spec.IPFamilies) == 0 })
}

// ExportWrites expose the local pods to other clusters. The error reports a name collision.
func (p *Plan) ExportWrites() ([]Write, error) {
	existing := p.local.ExportService
	switch {
	case p.own == nil || !needsNodePorts(p.local.Service):
		return diff(existing, nil), nil
	case foreign(existing):
		return nil, nameTaken(existing)
	}
	return diff(existing, p.local.renderExportService()), nil
}

// ImportWrites make the Service reachable in this cluster. They are valid even with an error, which reports a name collision.
func (p *Plan) ImportWrites() (writes []Write, err error) {
	var service *corev1.Service
	if p.spec.Type == mcsv1.ClusterSetIP {
		switch existing := p.local.ImportService; {
		case foreign(existing):
			err = nameTaken(existing)
		case existing == nil || p.clusterSetIP() != "": // Otherwise it has another IP family, which is immutable.
			service = p.renderImportService()
		}
	}
	return slices.Concat(diff(p.local.ImportService, service), diff(p.local.ServiceImport, p.renderServiceImport()), p.sliceWrites()), err
}

func nameTaken(service *corev1.Service) error {
	return fmt.Errorf("cannot create Service %s for this import, because an unrelated Service with that name already exists. "+
		"Rename or delete the existing Service",
		service.Name)
}
