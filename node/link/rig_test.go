package link

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"

	"muster/offers/mesos"
	"muster/offers/protocol"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type (
	up   = *protocol.AgentToMaster
	down = *protocol.MasterToAgent
)

// compass is a LeaderLocator that the test controls.
type compass struct {
	mu      sync.Mutex
	at      Leadership
	known   bool
	size    int
	changed chan struct{}
}

func (c *compass) Followers() int { return c.size }

func newCompass() *compass { return &compass{changed: make(chan struct{})} }

func (c *compass) point(peer string, term uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.at, c.known = Leadership{peer, term}, true
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *compass) Leader() (Leadership, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.at, c.known
}

func (c *compass) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

// user is a fake Handler that records the calls made by its uplink.
type user struct {
	mu    sync.Mutex
	terms []uint64 // term of each link
	live  bool
	got   []string
	fail  error // returned by the next Receive
}

func (u *user) Connected(term uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.live {
		panic("connected twice")
	}
	u.terms, u.live = append(u.terms, term), true
}

func (u *user) Receive(m down) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.live {
		panic("received without a link")
	}
	u.got = append(u.got, m.GetRefused().GetMessage())
	return u.fail
}

func (u *user) Disconnected() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.live {
		panic("disconnected twice")
	}
	u.live = false
}

func (u *user) state() (live bool, links int, got []string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.live, len(u.terms), slices.Clone(u.got)
}

// port is the leader's end of the links.
type port struct {
	mu      sync.Mutex
	term    uint64 // 0 rejects links
	blocked chan struct{}
	downs   []Sender[down]
	got     []string
	closed  []error
}

func (p *port) Open(_ string, d Sender[down]) (uint64, Receiver[up], error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.term == 0 {
		return 0, nil, ErrNotLeading
	}
	p.downs = append(p.downs, d)
	return p.term, portLink{p}, nil
}

type portLink struct{ p *port }

func (l portLink) Receive(m up) error {
	l.p.mu.Lock()
	blocked := l.p.blocked
	l.p.got = append(l.p.got, m.GetRegister().GetVersion())
	l.p.mu.Unlock()
	if blocked != nil {
		<-blocked
	}
	return nil
}

func (l portLink) Closed(cause error) {
	l.p.mu.Lock()
	defer l.p.mu.Unlock()
	l.p.closed = append(l.p.closed, cause)
}

func (p *port) down() Sender[down] {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.downs[len(p.downs)-1]
}

func (p *port) state() (opened int, got []string, closed []error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.downs), slices.Clone(p.got), slices.Clone(p.closed)
}

func upward(text string) up {
	return &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: &protocol.Register{Version: &text}}}
}

func downward(text string) down {
	return &protocol.MasterToAgent{Message: &protocol.MasterToAgent_Refused{Refused: &protocol.Refused{Message: &text}}}
}

// world is the test fixture: a node with an uplink, and the peers that can become its leader.
type world struct {
	t       *testing.T
	ctx     context.Context
	compass *compass
	local   *port
	peers   map[string]*port
	frozen  map[string]bool // peers that accept streams but never respond
	user    *user
	uplink  *Uplink[up, down]
	serving sync.WaitGroup
}

const self = "self"

func newWorld(t *testing.T) *world {
	ctx, cancel := context.WithCancel(t.Context())
	w := &world{t: t, ctx: ctx, compass: newCompass(), local: &port{}, peers: map[string]*port{}, frozen: map[string]bool{}, user: &user{}}
	w.uplink = NewUplink(self, "agent/1", w.compass, w.dial, Acceptor[up, down](w.local), nil)
	var running sync.WaitGroup
	running.Go(func() { _ = w.uplink.Run(ctx, w.user) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
		w.serving.Wait()
		if live, _, _ := w.user.state(); live {
			t.Error("the client was not notified that its link closed")
		}
	})
	return w
}

func (w *world) dial(ctx context.Context, peer, _ string) (Stream, error) {
	here, there := net.Pipe()
	switch p := w.peers[peer]; {
	case w.frozen[peer]:
		w.t.Cleanup(func() { there.Close() })
	case p == nil:
		return nil, errors.New("no route to " + peer)
	default:
		w.serving.Go(func() { _ = Serve(w.ctx, there, self, Acceptor[up, down](p)) })
	}
	return here, nil
}

// bubble runs f with a new test fixture in virtual time.
func bubble(t *testing.T, f func(t *testing.T, w *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { f(t, newWorld(t)) })
}

func (w *world) wantLink(links int) {
	w.t.Helper()
	synctest.Wait()
	if live, n, _ := w.user.state(); !live || n != links {
		w.t.Fatalf("link state: up = %t, links opened = %d; want up with %d links opened", live, n, links)
	}
}

func (w *world) wantNone() {
	w.t.Helper()
	synctest.Wait()
	if live, _, _ := w.user.state(); live {
		w.t.Fatal("expected the link to the leader to be down, but it is up")
	}
	if err := w.uplink.Send(upward("x")); !errors.Is(err, ErrNoLeader) {
		w.t.Fatalf("Send without a link: got %v, want ErrNoLeader", err)
	}
}

func wantStrings(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
}

func agentEvent(id string) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_RecoveredAgent{RecoveredAgent: &mesos.AgentInfo{
		Hostname: new(id), Id: &mesos.AgentID{Value: new(id)},
	}}}
}

var synced = &protocol.ViewEvent{Event: &protocol.ViewEvent_Synced{Synced: &protocol.Synced{}}}
