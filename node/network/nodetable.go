package network

import (
	"cmp"
	"net/netip"
	"reflect"
	"slices"

	"muster/node/frameworks/placement"
	"muster/node/netmap"
	"muster/node/network/backends"
	"muster/node/network/ipam"
	"muster/node/network/sets"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/tenant"
	"muster/offers/view"
)

// siteLabel is the trusted label with which an admin confirms a confined node's setting site.
const siteLabel = "site"

// agentState is the state of an agent in the leader's view.
type agentState uint8

const (
	agentAbsent    agentState = iota
	agentRecovered            // has not re-registered with this leader yet
	agentRegistered
)

// member is the leader's state for a node that is a member or has agents.
type member struct {
	admitted bool
	agents   []*registry.Agent
	verified netip.Addr // see outsideAddress
	awaited  bool       // its backends are kept from an earlier map
}

// nodeTable maintains the nodes of the map, and passes the node of each agent to the backends.Tracker.
type nodeTable struct {
	sources   Sources
	addresses *ipam.State
	tasks     *backends.Tracker
	ports     portPolicy
	selectors selectorTable

	members     map[netmap.NodeID]*member
	agentOwners map[string]netmap.NodeID
	agentStates map[string]agentState

	entries  map[netmap.NodeID]*netmap.Node
	previous *netmap.Map             // has the nodes of the last version of the map
	reserved sets.Counts[netip.Addr] // see reservedAddresses
	shared   netip.Addr              // the address of netmap.Map.SharedNode, if there is one

	// The records of stale agents and members have to be read again, which makes their entries stale.
	allStale                   bool
	staleAgents                sets.Set[string]
	staleMembers, staleEntries sets.Set[netmap.NodeID]
}

func newNodeTable(sources Sources, addresses *ipam.State, tasks *backends.Tracker, previous *netmap.Map) *nodeTable {
	t := &nodeTable{
		sources: sources, addresses: addresses, tasks: tasks, ports: newPortPolicy(previous), previous: previous,
		members: map[netmap.NodeID]*member{}, agentOwners: map[string]netmap.NodeID{}, agentStates: map[string]agentState{},
		entries: map[netmap.NodeID]*netmap.Node{}, reserved: sets.Counts[netip.Addr]{}, selectors: newSelectorTable(),
	}
	for id := range addresses.Registered() {
		t.staleMembers.Add(id)
	}
	return t
}

func (t *nodeTable) isStale() bool {
	return t.allStale || t.staleAgents.Len()+t.staleMembers.Len()+t.staleEntries.Len() > 0
}

func (t *nodeTable) setView(v *view.View) {
	clear(t.agentStates)
	for _, a := range v.Agents() {
		t.agentStates[a.GetAgentInfo().GetId().GetValue()] = agentRegistered
	}
	for _, a := range v.RecoveredAgents() {
		t.agentStates[a.GetId().GetValue()] = agentRecovered
	}
	t.allStale = true
}

func (t *nodeTable) observeEvent(e *protocol.ViewEvent) {
	switch e := e.GetEvent().(type) {
	case *protocol.ViewEvent_Agent:
		t.setAgentState(e.Agent.GetAgentInfo().GetId().GetValue(), agentRegistered)
	case *protocol.ViewEvent_RecoveredAgent:
		t.setAgentState(e.RecoveredAgent.GetId().GetValue(), agentRecovered)
	case *protocol.ViewEvent_AgentRemoved_:
		t.setAgentState(e.AgentRemoved.GetAgentId().GetValue(), agentAbsent)
	}
}

func (t *nodeTable) setAgentState(id string, state agentState) {
	if t.agentStates[id] != state {
		setOrDelete(t.agentStates, id, state, state != agentAbsent)
		t.staleAgents.Add(id)
	}
}

// setPorts applies the ports of the services in m.
func (t *nodeTable) setPorts(m *netmap.Map, tenants tenant.Directory) {
	if t.ports.setServices(m, tenants) {
		t.markEntriesStale()
	}
}

// setSelectors applies the selectors of all published ports.
func (t *nodeTable) setSelectors(all map[string]placement.Selector) {
	for _, id := range t.selectors.setSelectors(all) {
		t.staleEntries.Add(id)
	}
}

func (t *nodeTable) markEntriesStale() {
	for id := range t.members {
		t.staleEntries.Add(id)
	}
}

// readMembers reads the records of the stale members and agents.
func (t *nodeTable) readMembers() {
	if !t.isStale() {
		return
	}
	t.sources.Read(func(s *registry.State) {
		if t.allStale {
			t.markMembersStale(s)
		}
		for _, id := range t.staleAgents.Take() {
			if owner, known := t.agentOwners[id]; known {
				t.staleMembers.Add(owner)
			}
			if a := s.Agent(id); a != nil {
				t.staleMembers.Add(netmap.NodeID(a.GetPeerId()))
			}
		}
		for _, id := range t.staleMembers.Take() {
			t.readMember(s, id)
		}
	})
}

func (t *nodeTable) markMembersStale(s *registry.State) {
	t.allStale = false
	for id := range t.members {
		t.staleMembers.Add(id)
	}
	for _, m := range s.Members() {
		t.staleMembers.Add(netmap.NodeID(m.GetPeerId()))
	}
	for _, a := range s.Agents() {
		t.staleMembers.Add(netmap.NodeID(a.GetPeerId()))
	}
}

func agentID(a *registry.Agent) string { return a.GetInfo().GetId().GetValue() }

func isAdmitted(a *registry.Agent) bool { return a.GetStatus() == registry.Agent_ADMITTED }

// currentAgent returns a node's admitted agent, or else one that is not gone, or nil.
func currentAgent(agents []*registry.Agent) (current *registry.Agent) {
	for _, a := range agents {
		if isAdmitted(a) || current == nil && a.GetStatus() != registry.Agent_GONE {
			current = a
		}
	}
	return current
}

func (t *nodeTable) readMember(s *registry.State, id netmap.NodeID) {
	if t.members[id] == nil {
		t.members[id] = &member{}
	}
	m, record, agents := t.members[id], s.Member(string(id)), s.AgentsOfPeer(string(id))
	m.admitted = record != nil
	if m.admitted {
		t.addresses.SetMember(id, ipam.Member{
			Name: record.GetName(), Site: record.GetAssignment().GetLabels()[siteLabel],
			Hostname: currentAgent(agents).GetInfo().GetHostname(),
			Confined: s.Secured() && !registry.MayVote(record.GetRole()),
			Offline:  len(agents) > 0 && !slices.ContainsFunc(agents, isAdmitted),
		})
	} else {
		t.addresses.RemoveMember(id)
	}
	if !t.addresses.IsConfined(id) {
		m.verified = netip.Addr{}
	}
	agents = slices.DeleteFunc(agents, func(a *registry.Agent) bool { return a.GetStatus() == registry.Agent_GONE })
	for _, a := range m.agents {
		if !slices.Contains(agents, a) && t.agentOwners[agentID(a)] == id {
			delete(t.agentOwners, agentID(a))
			t.tasks.RemoveHost(agentID(a))
		}
	}
	for _, a := range agents {
		t.agentOwners[agentID(a)] = id
	}
	m.agents = agents
	t.selectors.setAgent(id, currentAgent(agents).GetInfo())
	t.staleEntries.Add(id)
}

// nodeChanges is the result of nodeTable.update.
type nodeChanges struct {
	entries           map[netmap.NodeID]*netmap.Node // nil for a removed node
	awaited           map[netmap.NodeID]bool         // the nodes whose backends have to be kept from now on
	affectsLiteralVIP bool
}

func (t *nodeTable) update() nodeChanges {
	t.readMembers()
	for _, id := range t.addresses.ChangedNodes() {
		t.staleEntries.Add(id)
	}
	for _, agent := range t.tasks.ChangedAgents() {
		// No event reports the address of a node outside the network, so check it whenever a task needs it.
		if id, known := t.agentOwners[agent]; known && (t.entries[id] == nil || len(t.ports.nodePorts) > 0) {
			t.staleEntries.Add(id)
		}
	}
	t.updateSharedNode()
	changes := nodeChanges{entries: map[netmap.NodeID]*netmap.Node{}, awaited: map[netmap.NodeID]bool{}}
	for _, id := range t.staleEntries.Take() {
		m := cmp.Or(t.members[id], &member{})
		t.updateEntry(id, m, &changes)
		t.updateHosts(id, m, &changes)
		if !m.admitted && len(m.agents) == 0 {
			delete(t.members, id)
		}
	}
	t.previous, t.ports.previousNodePorts = &netmap.Map{Nodes: t.entries}, t.ports.nodePorts
	return changes
}

func (t *nodeTable) updateSharedNode() {
	m := netmap.Map{Nodes: t.addresses.Nodes()}
	var address netip.Addr
	id := m.SharedNode()
	if id != "" {
		address = m.Nodes[id].Address()
	}
	if address != t.shared {
		t.shared = address
		t.markEntriesStale()
	}
	t.tasks.SetNetwork(t.addresses.Ranges(), id)
}

func (t *nodeTable) updateEntry(id netmap.NodeID, m *member, changes *nodeChanges) {
	t.ports.clearConflicts(id)
	old, next := t.entries[id], t.deriveEntry(id, m)
	if reflect.DeepEqual(old, next) {
		return
	}
	setOrDelete(t.entries, id, next, next != nil)
	changes.entries[id] = next
	countAddresses := func(n *netmap.Node, change int) {
		for _, ip := range reservedAddresses(n) {
			if t.reserved.Add(ip, change) && t.tasks.HasLabel(ip.String()) {
				changes.affectsLiteralVIP = true
			}
		}
	}
	countAddresses(next, 1)
	countAddresses(old, -1)
}

// deriveEntry returns nil for a node outside the cluster network.
func (t *nodeTable) deriveEntry(id netmap.NodeID, m *member) *netmap.Node {
	reported := t.addresses.Nodes()[id]
	if reported == nil || len(m.agents) == 0 {
		return reported
	}
	agent := currentAgent(m.agents)
	n, old, state := new(*reported), t.previous.Nodes[id], t.agentStates[agentID(agent)]
	n.Agent, n.Offline = agentID(agent), !isAdmitted(agent)
	n.Selectors = t.selectors.keysOf(id)
	// After a snapshot has been restored on a new machine, the backends are neither in the view nor in the previous map.
	n.TasksUnknown = state == agentRecovered && (old == nil || old.TasksUnknown || t.previous.Scope != nil)
	t.ports.closeOfferedPorts(id, n, agent.GetInfo().GetResources())
	if len(t.ports.nodePorts) > 0 {
		t.ports.closeHeldNodePorts(id, n, t.tasks.HeldPorts(n.Agent))
	}
	if state != agentRegistered {
		t.ports.closeUnconfirmedNodePorts(n, old)
	}
	slices.Sort(n.ClosedPorts)
	n.ClosedPorts = slices.Compact(n.ClosedPorts)
	return n
}

func (t *nodeTable) updateHosts(id netmap.NodeID, m *member, changes *nodeChanges) {
	awaited := false
	for _, a := range m.agents {
		t.tasks.SetHost(agentID(a), t.hostOf(id, m, a))
		awaited = awaited || t.agentStates[agentID(a)] == agentRecovered
	}
	if !awaited {
		t.tasks.DropKeptBackends(id)
	} else if !m.awaited {
		changes.awaited[id] = true
	}
	m.awaited = awaited
}

func (t *nodeTable) hostOf(id netmap.NodeID, m *member, a *registry.Agent) backends.Host {
	h := backends.Host{Node: id, Name: a.GetInfo().GetHostname(), Confined: t.addresses.IsConfined(id)}
	if n := t.entries[id]; n != nil {
		h.Address, h.Blocks, h.Unreachable = n.Address(), n.Blocks, !isAdmitted(a)
		return h
	}
	h.Address = t.outsideAddress(id, m)
	if t.shared.IsValid() && !h.Confined && h.Address.IsLoopback() {
		h.Address, h.SharesNetwork = t.shared, true
	}
	return h
}

// outsideAddress returns the machine address of a node outside the cluster network. For a confined node, that is the
// last announced address from which it has also connected, if any.
func (t *nodeTable) outsideAddress(id netmap.NodeID, m *member) netip.Addr {
	announced := t.sources.MachineAddress(id)
	if !t.addresses.IsConfined(id) {
		return announced
	}
	if announced.IsValid() && announced == t.sources.RemoteIP(id) {
		m.verified = announced
	}
	return m.verified
}
