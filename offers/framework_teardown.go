package offers

import "muster/offers/cluster"

// tearDown removes a framework as somebody asks, and then calls done. The registry comes first: should the leader
// die before it has that, the framework is there with all its tasks.
func (m *Master) tearDown(f *cluster.Framework, done func()) {
	m.ProposeSurely(m.Removal(f), func() {
		m.EndFramework(f)
		if !m.Registry.FrameworkRemoved(f.ID) { // it was known by agents alone
			m.Removed[f.ID] = true
		}
		done()
	})
}
