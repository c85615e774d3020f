package sim

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/link"
	"muster/node/master"
	"muster/offers"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/resource"
)

// Heartbeats is a workload of idle agents, each with its own node/link connection to one leader over TCP. The leader
// and the agents can run in separate processes, so that the leader's cost is measured in isolation.
type Heartbeats struct {
	Agents     int
	Interval   time.Duration // heartbeat interval that the leader requests [15s]
	OnResponse func(n int)   // called with the total number of answered heartbeats; must not block [nil]
}

// HeartbeatReport holds the agents' measurements.
type HeartbeatReport struct {
	Answered []time.Duration // heartbeat latencies, sorted; measured from the due time to the response
	Broken   int             // number of links that closed unexpectedly
}

// Lead acts as the leader and accepts agent connections on l until ctx is done. State changes commit immediately,
// without Raft.
func (w Heartbeats) Lead(ctx context.Context, l net.Listener) error {
	leader := master.New(master.Config{
		Core: offers.Config{AgentHeartbeat: w.Interval},
		Info: func(id string) *mesos.MasterInfo {
			return &mesos.MasterInfo{Id: &id, Ip: proto.Uint32(0), Port: proto.Uint32(5050)}
		},
	}, committed{}, nil)
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	running.Go(func() { leader.Lead(ctx, 1, registry.NewState()) })
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	for {
		conn, err := l.Accept()
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		running.Go(func() { _ = link.Serve(ctx, conn, conn.RemoteAddr().String(), leader.AgentAcceptor()) })
	}
}

// RunAgents runs the agents until ctx is done, and calls ready when all are registered. The report covers only the time
// after that.
func (w Heartbeats) RunAgents(ctx context.Context, leader string, ready func()) (HeartbeatReport, error) {
	res, err := resource.Parse("cpus:24;mem:65536;disk:100000;ports:[31000-32000]")
	if err != nil {
		return HeartbeatReport{}, err
	}
	h := &heartbeats{news: make(chan struct{}, 1), every: cmp.Or(w.Interval, 15*time.Second), answer: w.OnResponse}
	links, stop := context.WithCancel(context.WithoutCancel(ctx)) // links stay open until the report is complete
	var running sync.WaitGroup
	dialing := make(chan struct{}, 64)
	dial := func(ctx context.Context, peer, _ string) (link.Stream, error) {
		dialing <- struct{}{}
		defer func() { <-dialing }()
		return new(net.Dialer).DialContext(ctx, "tcp", peer)
	}
	for i := range w.Agents {
		a := &heartbeatAgent{h: h, register: &protocol.Register{
			Agent:       &mesos.AgentInfo{Hostname: new(fmt.Sprintf("host-%d.example.org", i)), Resources: res.Proto()},
			Incarnation: new("i"), HttpAddress: new("10.0.0.1:5051"),
		}}
		a.uplink = link.NewUplink[*protocol.AgentToMaster, *protocol.MasterToAgent](fmt.Sprint("agent-", i), "agent/1", fixed{link.Leadership{Peer: leader, Term: 1}}, dial, nil, nil)
		running.Go(func() { _ = a.uplink.Run(links, a) })
	}
	err = h.await(ctx, w.Agents)
	if err == nil {
		h.begin()
		ready()
		<-ctx.Done()
	}
	h.end()
	stop()
	running.Wait()
	slices.Sort(h.report.Answered)
	return h.report, err
}

// fixed is a stub for leader discovery that always reports the same leader.
type fixed struct{ link.Leadership }

func (f fixed) Leader() (link.Leadership, bool) { return f.Leadership, true }
func (fixed) Followers() int                    { return 0 } // the test controls when agents connect
func (f fixed) Changed() <-chan struct{}        { return nil }

// heartbeats collects the results of all agents.
type heartbeats struct {
	every  time.Duration
	answer func(n int)
	news   chan struct{}

	mu         sync.Mutex
	registered int
	measuring  bool
	ended      bool // set at shutdown, after which closed links do not count as broken
	report     HeartbeatReport
}

func (h *heartbeats) await(ctx context.Context, agents int) error {
	for {
		h.mu.Lock()
		n, broken := h.registered, h.report.Broken
		h.mu.Unlock()
		if n == agents {
			return nil
		}
		select {
		case <-h.news:
		case <-ctx.Done():
			return fmt.Errorf("only %d of %d agents registered, and %d links broke: %w",
				n, agents, broken, context.Cause(ctx))
		}
	}
}

func (h *heartbeats) begin() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.measuring, h.report = true, HeartbeatReport{}
}

func (h *heartbeats) end() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.measuring, h.ended = false, true
}

// heartbeatAgent is one simulated agent and the handler of its link.
type heartbeatAgent struct {
	h        *heartbeats
	uplink   *link.Uplink[*protocol.AgentToMaster, *protocol.MasterToAgent]
	register *protocol.Register

	mu    sync.Mutex
	timer *time.Timer
	due   time.Time // due time of the unanswered heartbeat; zero if there is none
	next  time.Time
	known bool
}

func (a *heartbeatAgent) Connected(uint64) {
	_ = a.uplink.Send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: a.register}}) // a failure closes the link
}

func (a *heartbeatAgent) Receive(m *protocol.MasterToAgent) error {
	switch m.GetMessage().(type) {
	case *protocol.MasterToAgent_Registered:
		a.registered()
	case *protocol.MasterToAgent_Heartbeat:
		a.answered(time.Now())
	case *protocol.MasterToAgent_Refused:
		return fmt.Errorf("the leader rejected an agent: %s", m.GetRefused().GetMessage())
	}
	return nil
}

// registered schedules the first heartbeat at an arbitrary point in the first interval.
func (a *heartbeatAgent) registered() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.known {
		a.known = true
		a.h.mu.Lock()
		a.h.registered++
		a.h.mu.Unlock()
		select {
		case a.h.news <- struct{}{}:
		default:
		}
	}
	first := rand.N(a.h.every)
	a.next = time.Now().Add(first)
	a.timer = time.AfterFunc(first, a.sendHeartbeat)
}

func (a *heartbeatAgent) sendHeartbeat() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.timer == nil {
		return
	}
	if a.due.IsZero() { // if the previous heartbeat is still unanswered, keep its due time
		a.due = a.next
	}
	a.next = a.next.Add(a.h.every)
	a.timer.Reset(time.Until(a.next))
	_ = a.uplink.Send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Heartbeat{Heartbeat: &protocol.Heartbeat{}}}) // a failure closes the link
}

func (a *heartbeatAgent) answered(now time.Time) {
	a.mu.Lock()
	due := a.due
	a.due = time.Time{}
	a.mu.Unlock()
	a.h.mu.Lock()
	defer a.h.mu.Unlock()
	if !a.h.measuring || due.IsZero() {
		return
	}
	a.h.report.Answered = append(a.h.report.Answered, now.Sub(due))
	if a.h.answer != nil {
		a.h.answer(len(a.h.report.Answered))
	}
}

func (a *heartbeatAgent) Disconnected() {
	a.mu.Lock()
	if a.timer != nil {
		a.timer.Stop()
		a.timer = nil
	}
	a.due = time.Time{}
	a.mu.Unlock()
	a.h.mu.Lock()
	defer a.h.mu.Unlock()
	if !a.h.ended {
		a.h.report.Broken++
	}
}
