package leadersim

import (
	"fmt"
	"maps"
	"net/http"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/network"
	"muster/offers"
	"muster/offers/lib/timers"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/view"
)

const (
	gatewayLink       offers.Link = 1
	commitLatency                 = 5 * time.Millisecond
	reregisterTimeout             = 75 * time.Second
)

// leader is one term of the cluster's leader.
type leader struct {
	*cluster
	term    uint64
	elected time.Time
	master  *offers.Master
	tick    *timers.Timer
	view    *view.View
	links   map[offers.Link]*agent
	runner  *runner            // of the scheduler that elect has restored
	runners map[string]*runner // by session
	network *networkMap
	cpu     *cpuQueue
}

// elect replaces the leader. The agents reconnect within two seconds.
func (c *cluster) elect(restore func(*leader) core) {
	l := &leader{cluster: c, term: c.nextSerial(), elected: c.now, view: view.New(), links: map[offers.Link]*agent{}}
	l.cpu = &cpuQueue{leader: l}
	agentTimeout := reregisterTimeout
	if !c.hasBudget() {
		agentTimeout = 1000 * time.Hour // the agents send no heartbeats
	}
	if c.hasMap {
		l.startMap(c.leader)
	}
	c.leader, c.counts.registered = l, 0
	c.charge(&c.cost.Master, func() {
		cfg := offers.Config{
			MasterID: fmt.Sprintf("7c9e6679-7425-40de-944b-%012d", l.term), Term: l.term, Elected: c.now,
			ReregisterTimeout: reregisterTimeout, AgentTimeout: agentTimeout,
			LastHeard: maps.Clone(c.lastHeard),
		}
		c.configure(&cfg)
		l.master = offers.New(cfg, c.state.Clone())
	})
	l.input(offers.Start{})
	c.charge(&c.cost.Scheduler, func() { l.runner = &runner{leader: l, core: restore(l)} })
	if c.err != nil {
		return
	}
	l.runners = map[string]*runner{}
	l.input(offers.GatewayConnected{Link: gatewayLink})
	l.runner.subscribe()
	for _, a := range c.agents {
		a.link, a.isRegistered = 0, false
		c.after(c.between(0, 2*time.Second), a.connect)
	}
}

// start elects the first leader, and waits for the given number of nodes to join.
func (c *cluster) start(nodes int, restore func(*leader) core) {
	c.elect(restore)
	for range nodes {
		c.join()
	}
	c.await("the agents to register", func() bool { return c.counts.registered == nodes })
}

// schedule calls f after a delay, unless the term has ended.
func (l *leader) schedule(d time.Duration, f func()) *timers.Timer {
	return l.after(max(d, time.Microsecond), func() {
		if l.cluster.leader == l {
			f()
		}
	})
}

func (l *leader) accept(a *agent) {
	l.links[a.link] = a
	l.network.register(a)
	l.cpu.enqueue(offers.AgentConnected{Link: a.link, Peer: a.peer})
}

// input steps the master and performs its effects.
func (l *leader) input(in offers.Input) {
	var effects []offers.Effect
	var followed []*protocol.ViewEvent // as a follower of the view receives them
	now := l.now
	if _, tick := in.(offers.Tick); tick {
		now = now.Add(-l.cpu.inputLag())
	}
	l.charge(&l.cost.Master, func() {
		effects = l.master.Step(now, in)
		for _, e := range effects {
			if p, ok := e.(offers.Publish); ok {
				followed = append(followed, l.view.Compact(p.Event))
				l.view.Apply(p.Event)
			}
		}
	})
	for _, e := range followed {
		l.cost.SentBytes += proto.Size(e)
	}
	for _, e := range effects {
		l.perform(e)
	}
	l.timers.Stop(l.tick)
	// A backdated tick does not advance the master's clock, so a later deadline must wait for the next queued input.
	if due := l.master.Deadline(); !due.IsZero() && (now.Equal(l.now) || !due.After(l.master.Now)) {
		l.tick = l.schedule(due.Sub(l.now), func() { l.input(offers.Tick{}) })
	}
}

func (l *leader) perform(e offers.Effect) {
	switch e := e.(type) {
	case offers.ToAgent:
		a := l.links[e.Link]
		l.countSent(a.peer, proto.Size(e.Message))
		if e.Message.GetRunTask() != nil {
			l.cpu.consume(messageCost)
		}
		if a.link == e.Link {
			a.transmit(&a.down, func() { a.receive(e.Message) })
		}
	case offers.ToGateway:
		if event := e.Message.GetEvent().GetEvent(); event != nil {
			l.runners[e.Message.GetEvent().GetSessionId()].handle(event)
		} else if reply := e.Message.GetReply(); reply.GetCode() >= http.StatusBadRequest {
			l.check(fmt.Errorf("the master rejected a call: %v", reply))
		}
	case offers.Propose:
		if e.Op.GetMarkAgentUnreachable() != nil {
			l.load.Unreachable++
			l.cpu.consume(unreachableCost)
		}
		l.schedule(commitLatency, func() { l.commit(e.Op) })
	case offers.Publish:
		l.network.observe(func(b *network.Builder) { b.ObserveEvent(e.Event) })
	case offers.Disconnect:
		if a := l.links[e.Link]; a == nil || !l.hasBudget() {
			l.check(fmt.Errorf("the master closed a link: %s", e.Reason))
		} else if a.link == e.Link {
			a.dropLink()
			a.reconnect()
		}
	}
}

func (l *leader) countSent(peer string, bytes int) {
	l.cost.SentBytes += bytes
	if len(l.agents) > voterCount && peer == l.agents[voterCount].peer {
		l.cost.WorkerBytes += bytes
	}
}

func (l *leader) commit(op *registry.Op) {
	l.cost.StoredBytes += proto.Size(op)
	l.charge(&l.cost.Master, func() { l.check(l.state.Apply(op)) })
	l.network.observe(func(b *network.Builder) { b.ObserveCommit(op) })
	if len(op.UpdatedEntries()) == 0 {
		l.input(offers.Committed{Op: op})
	}
}

func (l *leader) store(entries []*registry.Entry) {
	if len(entries) > 0 {
		l.commit(registry.UpdateEntriesOp(entries...))
	}
}

func (l *leader) fromGateway(m *protocol.GatewayToMaster) {
	l.input(offers.FromGateway{Link: gatewayLink, Message: m})
}
