package sim

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/failover/lease"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// renew proposes one renewal of everyone heard and answers when it is applied.
func (m *member) renew() {
	if !m.believes || len(m.waiting) == 0 {
		return
	}
	beats := m.waiting
	m.waiting = nil
	var names []string
	have := map[int]bool{}
	for _, b := range beats {
		if !have[b.cluster] {
			have[b.cluster] = true
			names = append(names, places[b.cluster])
		}
	}
	m.w.propose(m, entry{renewed: names, steady: m.book.ShortSteady(m.now())}, func(_ metav1.Object, err error) {
		if err != nil {
			return
		}
		if m.believes {
			m.issuers.Renewed(m.rev)
		}
		stamp := lease.Stamp{Incarnation: 1, Term: m.term, Revision: m.rev}
		for _, b := range beats {
			d := m.state.units[b.lane.id].dataset
			g := grant{seq: b.seq, stamp: stamp, epoch: d.Status.Epoch, primary: holdsPrimary(d, places[b.cluster]), pledgers: m.pledgers(d, places[b.cluster])}
			if d.Status.Phase == v1alpha1.DatasetSteady || d.Status.Phase == v1alpha1.DatasetClosing {
				g.syncSet, g.syncSetVersion = d.Status.LastingSyncSet(), d.Status.SyncSetVersion
			}
			m.w.send(m.id, b.via, func() { m.w.send(b.via, b.cluster, func() { b.lane.sites[b.cluster].granted(g) }) })
		}
	})
}

// holdsPrimary is the role rule of docs/safety.md#promotion, written down once more.
func holdsPrimary(d *v1alpha1.Dataset, cluster string) bool {
	st := d.Status
	return st.Primary == cluster && (st.Phase == v1alpha1.DatasetSteady || st.Phase == v1alpha1.DatasetClosing || st.Phase == v1alpha1.DatasetPromoting)
}

func (m *member) fence(cluster string, revision int64) (bool, time.Duration) {
	over := m.book.OverBefore(cluster, revision, m.now()) || m.w.opt.Bug == LeaseNotWaitedFor && revision != 0
	return over, m.now() - m.book.Counted(cluster, revision)
}

func (m *member) proofsOver(c failover.Copy, revision int64) bool {
	return m.issuers.Over(c.Cluster, c.Dataset.String(), revision, m.now())
}
