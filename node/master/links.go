package master

import (
	"muster/node/link"
	"muster/offers"
	"muster/offers/protocol"
)

type agentPort struct{ m *Master }

// Open accepts an agent's link.
func (p agentPort) Open(peer string, down link.Sender[*protocol.MasterToAgent]) (uint64, link.Receiver[*protocol.AgentToMaster], error) {
	r := p.m.current.Load()
	if r == nil {
		return 0, nil, link.ErrNotLeading
	}
	l := addLink(r, r.agents, agentSender(cpuClassSender{down}))
	if err := r.inbox.fromAgent(r.ctx, offers.AgentConnected{Link: l, Peer: peer}); err != nil {
		return 0, nil, err
	}
	return r.term, agentLink{r, l, peer}, nil
}

type agentLink struct {
	r    *leaderTerm
	l    offers.Link
	peer string
}

func (a agentLink) Receive(m *protocol.AgentToMaster) error {
	if notify := a.r.m.cfg.OnRegister; notify != nil && m.GetRegister() != nil && a.r.ctx.Err() == nil {
		notify(a.peer, m.GetRegister())
	}
	return a.r.inbox.fromAgent(a.r.ctx, offers.FromAgent{Link: a.l, Message: m})
}

func (a agentLink) Closed(cause error) {
	removeLink(a.r, a.r.agents, a.l)
	if a.r.inbox.fromAgent(a.r.ctx, offers.AgentDisconnected{Link: a.l}) == nil {
		a.r.logLinkClosed(a.l, cause)
	}
}

type gatewayPort struct{ m *Master }

// Open accepts a gateway's link.
func (p gatewayPort) Open(peer string, down link.Sender[*protocol.MasterToGateway]) (uint64, link.Receiver[*protocol.GatewayToMaster], error) {
	r := p.m.current.Load()
	if r == nil {
		return 0, nil, link.ErrNotLeading
	}
	l := addLink(r, r.gateways, down)
	if r.ctx.Err() != nil {
		// The leadership term ended while this link was being added, so the term's cleanup may have missed it. Reject
		// the link here.
		return 0, nil, errTermEnded
	}
	r.inbox.gateway(offers.GatewayConnected{Link: l, Peer: peer})
	return r.term, gatewayLink{r, l, make(chan struct{}, gatewayInputs)}, nil
}

type gatewayLink struct {
	r     *leaderTerm
	l     offers.Link
	slots chan struct{}
}

func (g gatewayLink) Receive(m *protocol.GatewayToMaster) error {
	return g.r.inbox.fromGateway(g.r.ctx, offers.FromGateway{Link: g.l, Message: m}, g.slots)
}

func (g gatewayLink) Closed(cause error) {
	removeLink(g.r, g.r.gateways, g.l)
	g.r.inbox.gateway(offers.GatewayDisconnected{Link: g.l})
	g.r.logLinkClosed(g.l, cause)
}

// addLink registers a new link and returns its ID.
func addLink[M any](r *leaderTerm, links map[offers.Link]M, s M) offers.Link {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last++
	links[r.last] = s
	return r.last
}

func removeLink[M any](r *leaderTerm, links map[offers.Link]M, l offers.Link) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(links, l)
}

// logLinkClosed logs that a link has been closed.
func (r *leaderTerm) logLinkClosed(l offers.Link, cause error) {
	r.m.log.Debug("link ended", "link", uint64(l), "cause", cause)
}
