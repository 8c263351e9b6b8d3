package archiving

import (
	"time"

	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/sidecar"
)

// maxObservationAge is the age at which an agent's report no longer counts.
const maxObservationAge = 15 * time.Second

// replica is what the leader knows about one replica's sidecar.
type replica struct {
	cluster string
	delivery
	// connected is true if the agent has reported recently. The other fields are empty otherwise.
	connected      bool
	state, message string
	// status is nil if the sidecar does not report.
	status *archive.Status
}

func (c *controller) replicasOf(d *v1alpha1.Dataset) (replicas []replica) {
	name := cache.MetaObjectToName(d)
	stored, _ := c.deliveries.Load(name)
	deliveries, _ := stored.(map[string]delivery)
	for _, member := range d.Spec.Members {
		r := replica{cluster: member.Cluster, delivery: deliveries[member.Cluster]}
		observed, age := c.Observation(name.AsNamespacedName(), member.Cluster)
		if observed != nil && age < maxObservationAge && (observed.GetUid() == "" || observed.GetUid() == string(d.UID)) {
			report := observed.GetArchiver()
			r.connected, r.state, r.message = true, report.GetState(), report.GetMessage()
			if status, err := archive.ParseStatus(report.GetStatus()); err == nil {
				r.status = &status
			}
		}
		replicas = append(replicas, r)
	}
	return replicas
}

// released is true if the sidecar retains nothing, or if the pod has no sidecar that could release anything.
func (r replica) released() bool {
	if r.status != nil {
		return len(r.status.Stores) == 0 && r.status.Error == ""
	}
	return r.connected && r.state != sidecar.StateInstalled && r.state != sidecar.StateImageUnavailable
}

// store returns the sidecar's report about a store, or nil.
func (r replica) store(name string) *archive.StoreStatus {
	if r.status != nil {
		for i := range r.status.Stores {
			if r.status.Stores[i].Name == name {
				return &r.status.Stores[i]
			}
		}
	}
	return nil
}

// problem says why the replica's sidecar does not work. It is empty if the sidecar works. The zero replica stands for a missing primary.
func (r replica) problem(d *v1alpha1.Dataset) problem {
	where := "dataset " + d.Name + " in cluster " + r.cluster
	switch {
	case r.cluster == "":
		return problemf(reasonLagging, "dataset %s has no primary, so nothing is archived. See tripodctl apps", d.Name)
	case !r.connected:
		return problemf(reasonArchiverSilent, "the agent does not report %s. See tripodctl clusters", where)
	case r.state == sidecar.StateGuardOutdated:
		return problemf(reasonUpgradeRequired, "the guard of %s is too old to archive. Upgrade the tripod-guard image in its StatefulSet", where)
	case r.state == sidecar.StateBlocked:
		return problemf(reasonSidecarBlocked, "%s cannot run the archiver: %s", where, r.message)
	case r.state == sidecar.StateImageUnavailable:
		return problemf(reasonImageUnavailable, "%s cannot archive, because %s", where, r.message)
	case r.err != nil:
		return problemf(reasonDeliveryFailed, "the hub cannot configure the archiver of %s: %v", where, r.err)
	case r.state == "" && r.status == nil:
		return problemf(reasonSidecarPending, "the agent has not added the archiver to %s yet. If this lasts, upgrade that cluster's agent", where)
	case r.state == sidecar.StatePending:
		return problemf(reasonSidecarPending, "%s gets its archiver in a rolling restart. The Dataset's condition UpToDate shows the progress", where)
	case r.status == nil:
		return problemf(reasonArchiverSilent, "the archiver of %s does not report. Read the log of container %s in the database's pod", where, sidecar.Name)
	case r.status.Error != "":
		return problemf(reasonArchiverFailed, "the archiver of %s fails: %s", where, r.status.Error)
	}
	return problem{}
}
