package protection

import (
	"fmt"
	"time"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	reasonStorageFenceMissing = "StorageFenceMissing"
	stepFence, stepStop       = "fence", "stop"
	// fenceRefreshInterval repeats a confirmed fence before the hub forgets its result.
	fenceRefreshInterval = time.Minute
)

// trackAttestations remembers each former primary that only an attestation says has stopped, through later role changes.
func trackAttestations(s *snapshot.Snapshot, d *v1alpha1.Dataset) {
	st := &d.Status
	for i := range st.Members {
		switch ms := &st.Members[i]; {
		case ms.Cluster == st.Primary, ms.Epoch >= st.Epoch && (ms.State == v1alpha1.StateFenced || ms.State.Runs()),
			s.Results[snapshot.CommandID(d, stepStop, ms.Cluster)].Outcome == snapshot.Done:
			ms.FenceAttested = false
		case st.FenceProof == v1alpha1.FenceAttested && ms.Cluster == st.PreviousPrimary && ms.Epoch < st.Epoch:
			ms.FenceAttested = true
		}
	}
}

// attestedCluster returns a former primary while only an attestation says that its pods have stopped, or "". Its nodes would
// restart those pods on the shared volumes when the power returns.
func (p synchronousStorage) attestedCluster() string {
	for _, ms := range p.next.Status.Members {
		if p.next.Status.Phase == v1alpha1.DatasetSteady && ms.FenceAttested && p.next.StoragePeer(ms.Cluster) != "" {
			return ms.Cluster
		}
	}
	return ""
}

// fenceHolds needs the command's result, because an agent also reports a fence that the storage has not applied yet.
func (p synchronousStorage) fenceHolds(cluster string) bool {
	return p.fenceResult(cluster).Outcome == snapshot.Done && replicas.StorageFenced(p.Snapshot, p.next, cluster)
}

func (p synchronousStorage) fenceResult(cluster string) snapshot.Result {
	return p.Results[snapshot.CommandID(p.next, stepFence, p.next.StoragePeer(cluster))]
}

// fenceAttestedCluster keeps requesting the fence that the failover could not get.
func (p synchronousStorage) fenceAttestedCluster() {
	cluster := p.attestedCluster()
	peer := p.next.StoragePeer(cluster)
	if cluster == "" || p.detection.Classes[peer] != detection.Healthy {
		return
	}
	interval := followInterval
	if p.fenceHolds(cluster) {
		interval = fenceRefreshInterval
	}
	p.send(snapshot.Command{Cluster: peer, Verb: snapshot.VerbFencePeer, Peer: cluster}, stepFence, interval)
}

// missingFence describes an attested cluster that the storage is not known to block, or is empty.
func (p synchronousStorage) missingFence() string {
	cluster := p.attestedCluster()
	if cluster == "" || p.fenceHolds(cluster) {
		return ""
	}
	message := fmt.Sprintf("the storage has not confirmed that it blocks cluster %s. Keep that cluster powered off, because its old pods "+
		"could corrupt the volumes. The hub keeps requesting the fence through cluster %s", cluster, p.next.StoragePeer(cluster))
	if result := p.fenceResult(cluster); result.Outcome != snapshot.Done && result.Message != "" {
		message += ". The last attempt failed: " + result.Message
	}
	return message
}
