package guard

import (
	"muster/node/link"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// ViewFilter returns the filter for a member's view link. It redacts events from the moment the member is confined.
func (g *Guard) ViewFilter(peer string) link.ViewFilter {
	owns := func(agent *mesos.AgentID) (own bool) {
		g.Read(func(s *registry.State) { own = s.Agent(agent.GetValue()).GetPeerId() == peer })
		return own
	}
	confined := g.confinement(peer)
	return func(e *protocol.ViewEvent) *protocol.ViewEvent {
		if !confined() {
			return e
		}
		return Redact(e, owns)
	}
}
