package offers

import "muster/offers/cluster"

// tearDown removes a framework on request, and then calls done. It commits the removal before it kills any tasks, so if
// the leader fails first, the framework survives with all its tasks.
func (m *Master) tearDown(f *cluster.Framework, done func()) {
	m.ProposeSurely(m.Removal(f), func() {
		m.EndFramework(f)
		// A framework that was known only from agents' reports is not marked as removed in the replicated state.
		if !m.Registry.FrameworkRemoved(f.ID) {
			m.Removed[f.ID] = true
		}
		done()
	})
}
