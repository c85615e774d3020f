package leadersim

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"muster/node/netmap"
	"muster/node/network"
	"muster/node/network/ipam"
	"muster/offers/registry"
)

const (
	voterCount        = 3
	mapUpdateInterval = 20 * time.Millisecond
)

// networkMap builds the network map during one term, and sends it to the nodes.
type networkMap struct {
	*leader
	builder   *network.Builder
	receivers *network.Receivers // survives the term
	scheduled bool
}

// startMap starts the map of a term. previous is nil in the first term.
func (l *leader) startMap(previous *leader) {
	m, inherited := &networkMap{leader: l, receivers: &network.Receivers{}}, &netmap.Map{}
	if previous != nil {
		m.receivers, inherited = previous.network.receivers, previous.network.builder.Map()
	}
	m.receivers.Now = func() time.Time { return l.now }
	unknown := func(netmap.NodeID) netip.Addr { return netip.Addr{} }
	sources := network.Sources{
		Read: func(f func(*registry.State)) { f(l.state) }, MachineAddress: unknown, RemoteIP: unknown, Voters: l.voters,
	}
	l.charge(&l.cost.Map, func() {
		var err error
		m.builder, err = network.NewBuilder(sources, netip.Prefix{}, inherited)
		l.check(err)
	})
	l.network = m
}

func (c *cluster) voters() (ids []netmap.NodeID) {
	for _, a := range c.agents[:min(voterCount, len(c.agents))] {
		ids = append(ids, netmap.NodeID(a.peer))
	}
	return ids
}

// observe passes an input to the builder, and schedules an update if it needs one. m is nil if the cluster has no map.
func (m *networkMap) observe(input func(*network.Builder)) {
	if m == nil || m.err != nil {
		return
	}
	m.charge(&m.cost.Map, func() { input(m.builder) })
	if !m.scheduled && (m.builder.Stale() || m.receivers.Delayed()) {
		m.scheduled = true
		m.schedule(mapUpdateInterval, m.update)
	}
}

func (m *networkMap) register(a *agent) {
	id, key := netmap.NodeID(a.peer), sha256.Sum256([]byte(a.peer))
	address := netip.AddrFrom4([4]byte{192, 168, byte(a.number / 250), byte(a.number%250 + 1)})
	report := &ipam.Report{Name: a.host, Hostname: a.host, Key: key[:], Machine: address, Site: a.host, Needs: 1}
	m.observe(func(b *network.Builder) {
		m.check(b.Register(id, report, address))
		if a.id == nil || m.offline[a.id.GetValue()] { // after a failover, Send reconnects the others
			m.receivers.Add(id, a.number >= voterCount)
		}
	})
}

func (m *networkMap) disconnect(a *agent) {
	m.observe(func(*network.Builder) { m.receivers.Remove(netmap.NodeID(a.peer)) })
}

func (m *networkMap) update() {
	m.scheduled = false
	var writes []*registry.Entry
	m.observe(func(b *network.Builder) {
		change, err := b.Update(m.now, func(allocations map[string][]byte) error {
			for _, key := range slices.Sorted(maps.Keys(allocations)) {
				writes = append(writes, &registry.Entry{Store: new(ipam.Store), Key: &key, Value: allocations[key]})
			}
			return nil
		})
		if m.check(err) {
			m.check(m.receivers.Send(change, func(id netmap.NodeID, frame []byte) { m.countSent(string(id), len(frame)) }))
		}
	})
	m.store(writes)
}

// expectReady waits until all updates are sent, and checks the number of ready backends.
func (m *networkMap) expectReady(want int) {
	if m == nil || m.err != nil {
		return
	}
	if problems := m.builder.Problems(); len(problems) > 0 {
		m.check(fmt.Errorf("the network map has problems: %q", problems))
	}
	m.await("the delayed updates of the network map", func() bool { return !m.receivers.Delayed() })
	ready := 0
	for _, s := range m.builder.Map().Services {
		for _, b := range s.Backends {
			if b.State == netmap.Ready {
				ready++
			}
		}
	}
	m.expect("ready backends in the network map", ready, want)
}
