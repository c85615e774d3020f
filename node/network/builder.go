package network

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"muster/node/frameworks/services"
	"muster/node/netmap"
	"muster/node/network/backends"
	"muster/node/network/ipam"
	"muster/node/network/replica"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/tenant"
	"muster/offers/view"
)

const maxProblems = 20

// Sources provides the inputs of the network map that do not arrive as events.
type Sources struct {
	Read           func(func(*registry.State))
	MachineAddress func(netmap.NodeID) netip.Addr
	RemoteIP       func(netmap.NodeID) netip.Addr // the source address of a direct connection, if there is one
	Voters         func() []netmap.NodeID
}

// Builder maintains the network map during one leadership term. Events mark the tasks, nodes and definitions that they
// concern as stale, and Update recomputes only those. In a new Builder everything is stale, so its first Update is a
// full build.
//
// A Builder starts no goroutine and reads no clock. It is not safe for concurrent use, but its snapshots are.
type Builder struct {
	sources   Sources
	addresses *ipam.State
	catalog   *catalog
	tasks     *backends.Tracker
	nodes     *nodeTable
	services  serviceTable
	groups    map[string]*netmap.Group
	ranges    netmap.Ranges

	previous *netmap.Map // the previous leader's map; nil after the first update
	latest   *Snapshot   // nil before the first update
}

// NewBuilder loads the stored address allocations. It takes new addresses from pool, or from the default pools if pool
// is invalid. previous is this node's copy of the previous leader's map.
func NewBuilder(sources Sources, pool netip.Prefix, previous *netmap.Map) (*Builder, error) {
	var stored map[string][]byte
	sources.Read(func(s *registry.State) { stored = s.Entries(ipam.Store) })
	addresses, err := ipam.Load(stored, pool)
	if err != nil {
		return nil, err
	}
	b := &Builder{sources: sources, addresses: addresses, catalog: newCatalog(), tasks: backends.NewTracker(), previous: previous}
	b.nodes = newNodeTable(sources, addresses, b.tasks, previous)
	b.Recheck()
	return b, nil
}

// Recheck makes the next update compare the replicated state and the addresses of all nodes, and expire idle VIPs.
// Tasks are recomputed only if that finds a change.
func (b *Builder) Recheck() {
	b.catalog.markAllStale()
	b.nodes.allStale, b.services.stale = true, true
}

// SetView replaces everything that the Builder has learned from view events.
func (b *Builder) SetView(v *view.View) {
	b.tasks.SetView(v)
	b.nodes.setView(v)
}

// ObserveEvent records a change of the leader's view.
func (b *Builder) ObserveEvent(e *protocol.ViewEvent) {
	if e.GetReset_() != nil {
		b.SetView(view.New())
	}
	b.tasks.ObserveEvent(e)
	b.nodes.observeEvent(e)
}

// ObserveCommit records an operation that has been applied to the replicated state.
func (b *Builder) ObserveCommit(op *registry.Op) {
	for _, in := range changedInputs(op) {
		b.markStale(in)
	}
}

func (b *Builder) markStale(in input) {
	switch {
	case in.member != "":
		b.nodes.staleMembers.Add(in.member)
	case in.agent != "":
		b.nodes.staleAgents.Add(in.agent)
	case in.store != "":
		b.catalog.markStale(in.store, in.key)
	default:
		b.Recheck()
	}
}

// Register applies a member's report; see ipam.State.Register. A nil report takes the member out of the network.
func (b *Builder) Register(id netmap.NodeID, r *ipam.Report, observed netip.Addr) error {
	defer b.nodes.staleMembers.Add(id) // deletes the record again if the node is no longer a member
	if r == nil {
		b.addresses.Withdraw(id)
		return nil
	}
	b.nodes.staleMembers.Add(id)
	b.nodes.readMembers() // whether the node is confined determines what it may report
	return b.addresses.Register(id, *r, observed)
}

// Stale reports whether Update has any work.
func (b *Builder) Stale() bool {
	return b.tasks.Stale() || b.nodes.isStale() || b.catalog.isStale() || b.services.stale
}

// Update brings the map up to date. If nothing has changed, it returns the same snapshot as before.
//
// Changed allocations are passed to store, which must write them to ipam.Store in the order of their keys. A nil value
// deletes its entry. After an error, only Map may be called, because the allocations may differ from the stored ones.
func (b *Builder) Update(now time.Time, store func(map[string][]byte) error) (*Snapshot, error) {
	if !b.Stale() {
		return b.latest, nil
	}
	d := b.computeDelta(now)
	allocations, err := b.addresses.Changes()
	if err == nil && len(allocations) > 0 {
		err = store(allocations)
	}
	if err != nil {
		return nil, fmt.Errorf("store addresses: %w", err)
	}
	next, err := b.latest.apply(d, len(b.nodes.entries), b.sources.Voters())
	if err == nil {
		b.latest, b.previous = next, nil
	}
	return next, err
}

func (b *Builder) computeDelta(now time.Time) (d replica.Delta) {
	definitions, otherChanges := b.catalog.refresh(b.sources.Read)
	if otherChanges || b.latest == nil || !b.setDefinitions(definitions) {
		c := b.catalog.decode()
		b.tasks.SetCatalog(c)
		b.nodes.setPorts(&netmap.Map{Services: b.tasks.Services()}, tenant.NewDirectory(c.Groups, c.Grants))
		b.nodes.setSelectors(c.Selectors())
		groups := backends.Groups(c)
		d.Groups, b.groups = replica.CompareValues(b.groups, groups), groups
	}
	nodes := b.nodes.update()
	d.Nodes = nodes.entries
	if len(nodes.awaited) > 0 {
		b.tasks.KeepBackends(b.Map(), nodes.awaited)
	}
	changes := b.tasks.Update()
	var declared map[string]*netmap.Service
	allStale := b.services.stale || changes.Services || nodes.affectsLiteralVIP
	if !allStale {
		declared, allStale = b.assignVIPs(changes.Declared.Items())
	}
	if allStale || b.rangesChanged() {
		d.Services = b.updateServices(now, &changes.Backends)
	} else {
		d.Services = b.replaceServices(declared, &changes.Backends)
	}
	if b.rangesChanged() {
		b.ranges = b.addresses.Ranges()
		d.Ranges = new(b.ranges)
	}
	d.Backends, d.JobTasks = map[replica.BackendID]*netmap.Backend{}, map[string]*netmap.JobTask{}
	for _, id := range changes.Backends.Items() {
		d.Backends[id] = nil
		if b.services.entries[id.Service] != nil {
			d.Backends[id] = b.tasks.Backend(id)
		}
	}
	for _, id := range changes.JobTasks.Items() {
		d.JobTasks[id] = b.tasks.JobTask(id)
	}
	return d
}

// setDefinitions returns false if one of the definitions needs the whole catalog.
func (b *Builder) setDefinitions(definitions []services.NetworkDefinition) bool {
	for _, d := range definitions {
		if !b.tasks.SetDefinition(d) {
			return false
		}
	}
	return true
}

func (b *Builder) rangesChanged() bool {
	r := b.addresses.Ranges()
	return !slices.Equal(r.Tasks, b.ranges.Tasks) || !slices.Equal(r.VIPs, b.ranges.VIPs)
}

// Node returns a node's entry as of the last update, or nil.
func (b *Builder) Node(id netmap.NodeID) *netmap.Node { return b.nodes.entries[id] }

// Map returns a copy of the whole map as of the last successful update, or else the previous leader's map.
func (b *Builder) Map() *netmap.Map {
	if b.latest == nil {
		return b.previous
	}
	m := b.latest.index.Map()
	m.Groups = b.groups
	return m
}

// Problems returns the first few messages, in sorted order, that explain what the map had to leave out.
func (b *Builder) Problems() (first []string) {
	add := func(text string) bool {
		if i, _ := slices.BinarySearch(first, text); i < maxProblems {
			first = slices.Insert(first[:min(len(first), maxProblems-1)], i, text)
		}
		return true
	}
	b.tasks.Problems()(add)
	for _, text := range slices.Concat(b.catalog.problems, b.services.problems, b.nodes.ports.problems()) {
		add(text)
	}
	return first
}
