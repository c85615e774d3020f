package master

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"muster/node/link"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/view"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// quorum is a fake Raft quorum. It commits operations immediately and in order, unless the field held is set.
type quorum struct {
	mu   sync.Mutex
	held bool
	err  error
	ops  []*registry.Op
	wait []func(error)
}

func (q *quorum) Propose(op *registry.Op, done func(error)) {
	q.mu.Lock()
	q.ops = append(q.ops, op)
	err, held := q.err, q.held
	if held {
		q.wait = append(q.wait, done)
	}
	q.mu.Unlock()
	if !held {
		go done(err)
	}
}

func (q *quorum) release() {
	q.mu.Lock()
	wait := q.wait
	q.held, q.wait = false, nil
	q.mu.Unlock()
	for _, done := range wait {
		done(nil)
	}
}

func (q *quorum) proposed(is func(*registry.Op) bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.ContainsFunc(q.ops, is)
}

// peer is the remote end of a link. It records the messages from the master.
type peer[M any] struct {
	mu     sync.Mutex
	got    []M
	slow   bool
	full   func(M) bool // reports whether a message is rejected with ErrFull
	closed error
}

func (p *peer[M]) Send(m M) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.slow {
		return link.ErrSlowPeer
	}
	if p.full != nil && p.full(m) {
		return link.ErrFull
	}
	p.got = append(p.got, m)
	return nil
}

func (p *peer[M]) Close(cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = cause
}

func (p *peer[M]) take() []M {
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	got := p.got
	p.got = nil
	return got
}

func (p *peer[M]) end() error {
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closed
}

type (
	agentPeer   = peer[*protocol.MasterToAgent]
	gatewayPeer = peer[*protocol.MasterToGateway]
)

// rig is a test fixture with a Master that the test can make the leader.
type rig struct {
	*Master
	t      *testing.T
	quorum *quorum
	facts  *registry.State // the replicated state for the next term
	depose context.CancelCauseFunc
	ended  chan struct{}
}

func newRig(t *testing.T) *rig {
	q := &quorum{}
	return &rig{t: t, quorum: q, facts: registry.NewState(), Master: New(Config{
		Info: func(id string) *mesos.MasterInfo {
			return &mesos.MasterInfo{Id: &id, Ip: proto.Uint32(1), Port: proto.Uint32(5050), Hostname: new("m")}
		},
	}, q, nil)}
}

func (r *rig) lead(term uint64) {
	var ctx context.Context
	ctx, r.depose = context.WithCancelCause(r.t.Context())
	r.ended = make(chan struct{})
	go func() {
		defer close(r.ended)
		r.Lead(ctx, term, r.facts)
	}()
	synctest.Wait()
}

func (r *rig) stop() {
	r.depose(errors.New("deposed"))
	<-r.ended
}

// leading runs f on a node that is the leader in term 5.
func leading(t *testing.T, f func(t *testing.T, r *rig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.lead(5)
		f(t, r)
		r.stop()
	})
}

func (r *rig) agent() (*agentPeer, link.Receiver[*protocol.AgentToMaster]) {
	r.t.Helper()
	p := &agentPeer{}
	term, up, err := r.AgentAcceptor().Open("node-a", p)
	if err != nil || term != 5 {
		r.t.Fatalf("opening the agent link returned term %d, %v; want term 5", term, err)
	}
	return p, up
}

func (r *rig) gateway() (*gatewayPeer, link.Receiver[*protocol.GatewayToMaster]) {
	r.t.Helper()
	p := &gatewayPeer{}
	term, up, err := r.GatewayAcceptor().Open("node-g", p)
	if err != nil || term != 5 {
		r.t.Fatalf("opening the gateway link returned term %d, %v; want term 5", term, err)
	}
	return p, up
}

func register() *protocol.AgentToMaster {
	cpus, mem := 4.0, 4096.0
	res := func(name string, v *float64) *mesos.Resource {
		return &mesos.Resource{Name: &name, Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: v}}
	}
	return &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: &protocol.Register{
		Agent:   &mesos.AgentInfo{Hostname: new("h"), Resources: []*mesos.Resource{res("cpus", &cpus), res("mem", &mem)}},
		Version: new("1"), Incarnation: new("i"), HttpAddress: new("10.0.0.1:5051"),
	}}}
}

func subscribe(session string) *protocol.GatewayToMaster {
	return &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Subscribe{Subscribe: &protocol.Subscribe{
		SessionId: &session, Call: &scheduler.Call{Type: scheduler.Call_SUBSCRIBE.Enum(), Subscribe: &scheduler.Call_Subscribe{
			FrameworkInfo: &mesos.FrameworkInfo{User: new("u"), Name: new("n")},
		}},
	}}}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func events(got []*protocol.MasterToGateway) []scheduler.Event_Type {
	var types []scheduler.Event_Type
	for _, m := range got {
		if e := m.GetEvent(); e != nil {
			types = append(types, e.GetEvent().GetType())
		}
	}
	return types
}

func (r *rig) view() *view.View {
	r.t.Helper()
	synctest.Wait()
	replica, _ := r.Leading()
	if replica == nil {
		r.t.Fatal("the leader has no view")
	}
	v, err := replica.Snapshot(r.t.Context())
	must(r.t, err)
	return v
}
