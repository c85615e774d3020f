package agentguard

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/feature"
	"muster/node/link"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// Port is the master's port for agents.
type Port = link.Acceptor[*protocol.AgentToMaster, *protocol.MasterToAgent]

// Config holds the dependencies of a Guard.
type Config struct {
	Self   string // this node's peer ID
	Master Port
	Alive  func(peer string) bool // whether a member responds
	Log    *slog.Logger
	// Approvals returns the parts of its description that a node has received as stored settings. It may be nil.
	Approvals func(peer string) ([]Approval, error)
}

// Guard is a Port and a feature.Feature. It is safe for concurrent use.
type Guard struct {
	cfg      Config
	term     atomic.Pointer[term] // nil unless this node leads
	rejected atomic.Int64
}

// New returns a Guard.
func New(cfg Config) *Guard { return &Guard{cfg: cfg} }

// term is the state of one leadership.
type term struct {
	*feature.Term
	guard *Guard
	table *feature.Table[record]

	linksOpened    atomic.Uint64
	converting     atomic.Bool // see BeginConversion
	awaitingAdmin  sync.Map    // a set of peer IDs; see AwaitsAcceptance
	oversized      sync.Map    // a set of peer IDs; see HasOversizedVolumes
	staleRosters   sync.Map    // a set of peer IDs
	rostersChanged chan struct{}

	mu      sync.Mutex
	links   map[*agentLink]bool
	ledgers map[string]*ledger // of the confined nodes, by peer ID
}

var errRegisterAgain = errors.New("the leader needs a new registration")

// Lead implements feature.Feature.
func (g *Guard) Lead(current *feature.Term) {
	t := &term{
		Term: current, guard: g, table: feature.NewTable[record](current, storeName),
		links: map[*agentLink]bool{}, ledgers: map[string]*ledger{}, rostersChanged: make(chan struct{}, 1),
	}
	committed := make(chan struct{}, 1)
	var storing atomic.Bool // prepareStore handles the members that were removed earlier
	t.OnCommit(func(op *registry.Op) {
		if removal := op.GetRemoveMember(); removal != nil && storing.Load() {
			t.markRosterStale(removal.GetPeerId())
		}
		backoff.Wake(committed)
	})
	g.term.Store(t)
	t.Go(func(ctx context.Context) {
		defer g.term.Store(nil)
		for !t.secured() {
			select {
			case <-ctx.Done():
				return
			case <-committed:
			}
		}
		storing.Store(true)
		if err := t.prepareStore(ctx); err != nil && ctx.Err() == nil { // the next link tries again
			g.cfg.Log.Warn("failed to store the key for proofs of placement", "err", err)
		}
		t.closeLinks(func(l *agentLink) bool { return l.key == nil })
		t.storeRosters(ctx)
	})
}

// Gauges implements feature.Feature.
func (g *Guard) Gauges(emit func(string, float64)) {
	if n := g.rejected.Load(); n > 0 {
		emit("master/rejected_agent_claims", float64(n))
	}
}

func (t *term) secured() (secured bool) {
	t.Read(func(s *registry.State) { secured = s.Secured() })
	return secured
}

func (t *term) member(peer string) (m *registry.AdmitMember) {
	t.Read(func(s *registry.State) { m = s.Member(peer) })
	return m
}

func (t *term) confined(peer string) bool {
	m := t.member(peer)
	return t.secured() && peer != t.guard.cfg.Self && (m == nil || !registry.MayVote(m.GetRole()))
}

// Open accepts an agent's link.
func (g *Guard) Open(
	peer string, down link.Sender[*protocol.MasterToAgent],
) (number uint64, _ link.Receiver[*protocol.AgentToMaster], err error) {
	t := g.term.Load()
	if t == nil {
		return 0, nil, link.ErrNotLeading
	}
	l := &agentLink{Sender: down, term: t, peer: peer, sequence: t.linksOpened.Add(1)}
	if t.secured() {
		if l.key, err = t.ensureKey(); err != nil {
			return 0, nil, err
		}
		if t.confined(peer) {
			if err := t.checkAccepted(peer); err != nil {
				return 0, nil, err
			}
			l.ledger = t.ledgerOf(peer)
		} else if err := t.deleteConfinement(peer); err != nil {
			return 0, nil, err
		}
	}
	if number, l.up, err = g.cfg.Master.Open(peer, l); err != nil {
		return 0, nil, err
	}
	if number != t.Number {
		l.up.Closed(link.ErrNotLeading)
		return 0, nil, link.ErrNotLeading
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.links[l] = true
	return number, l, nil
}

func (t *term) ledgerOf(peer string) *ledger {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ledgers[peer] == nil {
		t.ledgers[peer] = newLedger()
	}
	return t.ledgers[peer]
}

func (t *term) closeLinks(match func(*agentLink) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for l := range t.links {
		if match(l) {
			l.Close(errRegisterAgain)
		}
	}
}

// registrationWait is how long a node's request may overtake its registration with a new leader.
const registrationWait = 3 * time.Second

// Placement returns the work that leaders have placed on a node. On a node that does not lead, every peer is confined
// and has no work.
func (g *Guard) Placement(ctx context.Context, peer string) Placement {
	t := g.term.Load()
	if t != nil && !t.confined(peer) {
		return Placement{}
	}
	if t == nil || t.member(peer).GetRole() != registry.RoleWorker {
		return Placement{Confined: true}
	}
	b := t.ledgerOf(peer)
	select {
	case <-b.registered:
	case <-ctx.Done():
	case <-time.After(registrationWait):
	}
	p := b.placement()
	t.Read(func(s *registry.State) {
		if a := s.Agent(p.Agent); a == nil || a.GetStatus() != registry.Agent_ADMITTED {
			p.Agent = "" // its tasks may have been replaced
		}
	})
	return p
}
