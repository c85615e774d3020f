package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"muster/node/link"
	"muster/node/master"
	"muster/offers"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// Interference is a workload in which frameworks decline offers at a steady rate and the master reoffers the resources
// immediately. It measures that latency with and without clients that read the full state in a loop. The two cases
// alternate, so that background load affects both.
type Interference struct {
	Failover               // the agents and their tasks
	Interval time.Duration // interval between declines [2ms]
	Duration time.Duration // total duration of each case [5s]
	Rounds   int           // number of times that the cases alternate [15]
	Readers  int           // number of concurrent readers [1]
	Read     Read          // the request that readers send [GET_STATE as protobuf]
}

// InterferenceReport holds the times to reoffer declined resources, grouped by turn.
type InterferenceReport struct {
	Baseline, Read [][]time.Duration
	Reads          int           // total over all readers
	Duration       time.Duration // total time with readers
}

// Run runs the workload from beginning to end.
func (w Interference) Run(ctx context.Context) (report InterferenceReport, err error) {
	w.Interval, w.Duration = cmp.Or(w.Interval, 2*time.Millisecond), cmp.Or(w.Duration, 5*time.Second)
	w.Readers, w.Rounds, report.Duration = max(w.Readers, 1), cmp.Or(w.Rounds, 15), w.Duration
	if w.Read.Path == "" {
		w.Read = Reads[0]
	}
	ctx, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	load, err := w.begin(ctx, &running)
	if err != nil {
		return report, err
	}
	replica, _ := load.leader.Leading()
	handler := reader(views{replica})
	for range w.Rounds {
		alone, err := load.decline(ctx, w.Interval, w.Duration/time.Duration(w.Rounds))
		if err != nil {
			return report, err
		}
		read, reads, err := w.runWithReaders(ctx, load, handler)
		if err != nil {
			return report, err
		}
		report.Baseline, report.Read = append(report.Baseline, alone), append(report.Read, read)
		report.Reads += reads
	}
	return report, nil
}

// runWithReaders runs one measurement interval with concurrent readers. It starts measuring after each reader has
// received a first response, because first responses are not throttled.
func (w Interference) runWithReaders(ctx context.Context, l *load, h http.Handler) (samples []time.Duration, reads int, err error) {
	reading, done := context.WithCancel(ctx)
	var readers, first sync.WaitGroup
	counts := make([]int, w.Readers)
	errs := make([]error, w.Readers)
	for i := range w.Readers {
		first.Add(1)
		readers.Go(func() {
			_, errs[i] = w.Read.Do(h)
			first.Done()
			for errs[i] == nil && reading.Err() == nil {
				if _, errs[i] = w.Read.Do(h); errs[i] == nil {
					counts[i]++
				}
			}
		})
	}
	first.Wait()
	samples, err = l.decline(ctx, w.Interval, w.Duration/time.Duration(w.Rounds))
	done()
	readers.Wait()
	for _, n := range counts {
		reads += n
	}
	return samples, reads, errors.Join(append(errs, err)...)
}

// committed is a stub for the replicated state that commits every proposal immediately.
type committed struct{}

func (committed) Propose(_ *registry.Op, done func(error)) { done(nil) }

// load is the leader and a simulated gateway for its frameworks.
type load struct {
	leader *master.Master
	up     link.Receiver[*protocol.GatewayToMaster]

	mu      sync.Mutex
	offers  map[string]*offered // latest offer, by agent
	order   []string            // agents in the order of their first offer
	begun   map[string]time.Time
	samples []time.Duration
	news    chan struct{}
	ended   error
}

type offered struct {
	id                 string
	framework, session string
}

// begin adds the agents and frameworks, and waits until every agent is offered.
func (w Interference) begin(ctx context.Context, running *sync.WaitGroup) (*load, error) {
	l := &load{offers: map[string]*offered{}, begun: map[string]time.Time{}, news: make(chan struct{}, 1)}
	r, err := w.start(nil)
	if err != nil {
		return nil, err
	}
	l.leader = master.New(master.Config{Core: offers.Config{AgentTimeout: time.Hour}, Info: func(id string) *mesos.MasterInfo {
		return &mesos.MasterInfo{Id: &id, Ip: proto.Uint32(0), Port: proto.Uint32(5050)}
	}}, committed{}, nil)
	running.Go(func() { l.leader.Lead(ctx, 3, r.facts) })
	for {
		if _, term := l.leader.Leading(); term != 0 {
			break
		}
		time.Sleep(time.Millisecond)
	}
	if _, l.up, err = l.leader.GatewayAcceptor().Open("gateway", l); err != nil {
		return nil, err
	}
	for i := range w.Frameworks {
		session := fmt.Sprint("s", i)
		call := &scheduler.Call{FrameworkId: &mesos.FrameworkID{Value: new(frameworkName(i))}, Type: scheduler.Call_SUBSCRIBE.Enum(),
			Subscribe: &scheduler.Call_Subscribe{FrameworkInfo: r.framework(i)}}
		if err := l.up.Receive(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Subscribe{Subscribe: &protocol.Subscribe{SessionId: &session, Call: call}}}); err != nil {
			return nil, err
		}
	}
	for i := range w.Agents {
		_, up, err := l.leader.AgentAcceptor().Open(agentName(i), deaf{})
		if err != nil {
			return nil, err
		}
		if err := up.Receive(r.registration(i)); err != nil {
			return nil, err
		}
	}
	return l, l.await(ctx, func() bool { return len(l.offers) == w.Agents })
}

func (l *load) await(ctx context.Context, ok func() bool) error {
	for {
		l.mu.Lock()
		done, ended := ok(), l.ended
		l.mu.Unlock()
		if done || ended != nil {
			return ended
		}
		select {
		case <-l.news:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// deaf is a stub agent connection that discards all messages.
type deaf struct{}

func (deaf) Send(*protocol.MasterToAgent) error { return nil }
func (deaf) Close(error)                        {}

// Send handles a message from the master to the frameworks.
func (l *load) Send(m *protocol.MasterToGateway) error {
	now := time.Now()
	l.mu.Lock()
	for _, o := range m.GetEvent().GetEvent().GetOffers().GetOffers() {
		agent := o.GetAgentId().GetValue()
		if l.offers[agent] == nil && l.begun[agent].IsZero() {
			l.order = append(l.order, agent)
		}
		l.offers[agent] = &offered{o.GetId().GetValue(), o.GetFrameworkId().GetValue(), m.GetEvent().GetSessionId()}
		if begun := l.begun[agent]; !begun.IsZero() {
			l.samples = append(l.samples, now.Sub(begun))
			l.begun[agent] = time.Time{}
		}
	}
	if r := m.GetReply(); r.GetCode() >= 300 {
		l.ended = fmt.Errorf("a call failed with %d %s", r.GetCode(), r.GetMessage())
	}
	l.mu.Unlock()
	select {
	case l.news <- struct{}{}:
	default:
	}
	return nil
}

func (l *load) Close(cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended == nil {
		l.ended = fmt.Errorf("the gateway's link closed: %w", cause)
	}
}

// decline declines offers at a steady rate and returns the time that each took to be offered to another framework.
func (l *load) decline(ctx context.Context, every, during time.Duration) ([]time.Duration, error) {
	l.mu.Lock()
	l.samples = nil
	order := slices.Clone(l.order)
	l.mu.Unlock()
	n := int(during / every)
	began := time.Now()
	for i := range n {
		due := began.Add(time.Duration(i+1) * every)
		if err := sleepUntil(due); err != nil {
			return nil, err
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		agent := order[i%len(order)]
		l.mu.Lock()
		o := l.offers[agent]
		l.begun[agent] = due
		l.mu.Unlock()
		id := uint64(i)
		if err := l.up.Receive(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Call{Call: &protocol.Call{
			CallId: &id, SessionId: &o.session, Call: &scheduler.Call{
				FrameworkId: &mesos.FrameworkID{Value: &o.framework}, Type: scheduler.Call_DECLINE.Enum(),
				Decline: &scheduler.Call_Decline{OfferIds: []*mesos.OfferID{{Value: &o.id}}, Filters: &mesos.Filters{RefuseSeconds: proto.Float64(3)}},
			},
		}}}); err != nil {
			return nil, err
		}
	}
	err := l.await(ctx, func() bool { return len(l.samples) == n })
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.samples), err
}

// sleepUntil sleeps in the kernel, like a thread that waits for a network message. Go timers are not precise enough:
// they fire up to a millisecond late in an idle process, and in a busy process they wait for a goroutine to yield.
func sleepUntil(at time.Time) error {
	for left := time.Until(at); left > 0; left = time.Until(at) {
		t := unix.NsecToTimespec(int64(left))
		if err := unix.Nanosleep(&t, nil); err != nil && err != unix.EINTR {
			return err
		}
	}
	return nil
}
