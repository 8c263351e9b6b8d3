package hub

import (
	"encoding/json"
	"net/http"

	"k8s.io/apiserver/pkg/endpoints/request"

	"tripod.dev/tripod/hub/api/explanation"
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubstore "tripod.dev/tripod/hub/store"
	"tripod.dev/tripod/internal/release/releaseorder/analysis"
	"tripod.dev/tripod/internal/release/releaseorder/report"
	"tripod.dev/tripod/placement/catalog"
	placementcontroller "tripod.dev/tripod/placement/controller"
	"tripod.dev/tripod/placement/desired"
)

// openPlacement makes the parts that bring templates to clusters.
func (m *controllers) openPlacement(jobKey []byte) (err error) {
	s, api := &m.services, m.apiserver.Loopback()
	if s.catalog, err = catalog.New(catalog.Config{RESTConfig: api, Feed: m.apiserver.Feeds().Of, Log: m.logger}); err != nil {
		return err
	}
	s.reports = placementcontroller.NewReports()
	s.renderer, err = desired.New(desired.Config{Catalog: s.catalog, Incarnation: m.store.Incarnation, Log: m.logger})
	if err != nil {
		return err
	}
	s.placements, err = placementcontroller.New(placementcontroller.Config{
		RESTConfig: api, Catalog: s.catalog, Reports: s.reports, CanStage: m.canStage, ClusterConfig: m.clusters.RESTConfig, Log: m.logger,
		WriteStatus: m.apiserver.Statuses().Update, OlderMembers: func() bool { return m.store.Level() < hubstore.LevelChain },
		CanRetain: func() bool { return m.store.Level() >= hubstore.LevelRetainedRevisions },
		Analyzer:  analysis.Analyzer{Hub: m.client, RESTConfig: m.clusters.RESTConfig, SealKey: jobKey},
		Journal:   report.Journal{Hub: m.client, Member: m.config.Name, Signer: m.identity.EvidenceKey()},
	})
	return err
}

// canStage reports whether every member renders staged placements from their revisions.
func (m *replica) canStage() bool { return m.store.Level() >= hubstore.LevelReleases }

// supportsOrders reports whether every member supports ReleaseOrders, FreezeWindows and spec.release.pods.
func (m *replica) supportsOrders() bool { return m.store.Level() >= hubstore.LevelReleaseOrders }

// supportsApprovals reports whether every member enforces the approvals that a namespace requires.
func (m *replica) supportsApprovals() bool { return m.store.Level() >= hubstore.LevelApprovals }

// supportsArchiving reports whether every member knows spec.continuous of a BackupPolicy.
func (m *replica) supportsArchiving() bool { return m.store.Level() >= hubstore.LevelArchiving }

// explainPlacement answers a GET of one placement that asks for its explanation, behind
// authorization, and returns false for any other request.
func (m *controllers) explainPlacement(w http.ResponseWriter, r *http.Request) bool {
	asked, known := request.RequestInfoFrom(r.Context())
	if !known || asked.Verb != "get" || asked.APIGroup != v1alpha1.GroupVersion.Group || asked.Resource != "placements" || asked.Subresource != "" ||
		!r.URL.Query().Has(explanation.Parameter) || m.services.catalog.WaitSynced(r.Context()) != nil {
		return false
	}
	answer := m.services.placements.Explain(asked.Namespace, asked.Name)
	if answer == nil {
		return false
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(answer) // the client is gone if this fails
	return true
}
