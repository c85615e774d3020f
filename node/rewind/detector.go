package rewind

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/consensus"
	"muster/isolate/lib/backoff"
	"muster/node/feature"
	"muster/node/link"
	"muster/node/problems"
	"muster/offers/protocol"
	"muster/offers/registry"
)

const (
	// recordWait limits how long registrations wait for the write that allows the leader to issue receipts.
	recordWait = 2 * time.Second
	// discoveryDelay gives a restored voter time to learn of other voters before it decides to recover.
	discoveryDelay = 2 * time.Second
	// returnPeriod is how long the only voter waits for its agents after a restart. See AwaitedNodes.
	returnPeriod = 30 * time.Second
)

// ErrRewound means that this node is the only voter and has lost committed writes. It must be recovered.
var ErrRewound = errors.New("the replicated state is older than the nodes")

// Port is the leader's port for agents.
type Port = link.Acceptor[*protocol.AgentToMaster, *protocol.MasterToAgent]

// Member is a node in the mesh's directory.
type Member struct {
	Peer, Name     string
	Alive, MayVote bool
}

// Config holds the dependencies of a Detector. All fields are required.
type Config struct {
	Self    string // this node's peer ID
	Next    Port
	Applied func() consensus.Position
	// Members returns all nodes including this one.
	Members func() []Member
	// IsAlive reports whether a node responds.
	IsAlive func(peer string) bool
	// ChangedSince returns the nodes that may have begun to respond after a revision, or all nodes for revision 0. It
	// also returns the current revision, and a channel that is closed at the next change.
	ChangedSince func(since uint64) (peers []string, revision uint64, changed <-chan struct{})
	// Query delivers a query to a member's Witness.
	Query func(ctx context.Context, peer string, q Query) (Testimony, error)
	Log   *slog.Logger
}

// Detector is the leader's side. It is a Port and a feature.Feature, and is safe for concurrent use.
type Detector struct {
	cfg     Config
	term    atomic.Pointer[term] // nil unless this node leads
	rewound chan struct{}        // capacity 1
}

// New returns a Detector.
func New(cfg Config) *Detector { return &Detector{cfg: cfg, rewound: make(chan struct{}, 1)} }

// term is the state of one leadership.
type term struct {
	*feature.Term
	*Detector
	id       uint64
	began    time.Time
	history  history // immutable; includes this leadership
	table    *feature.Table[history]
	recorded chan struct{} // closed when the history with this leadership is committed
	rejected chan struct{} // signaled when evidence is added; capacity 1
	unlinked chan struct{} // signaled when a link has closed; capacity 1

	mu       sync.Mutex
	links    map[string]int     // the number of registered links, by peer ID
	closed   map[string]bool    // the peers whose links have closed since the last round of queries
	checked  map[string]bool    // the peers that have shown in this term that they are not ahead
	ahead    map[string]bool    // the peers that keep claiming a later term, without proof
	evidence map[string]receipt // the receipts that the log lacks, by peer ID
	finding  Finding            // the committed one
}

// Lead implements feature.Feature. The Detector must be the first feature, so that it sees the log without their writes.
func (d *Detector) Lead(current *feature.Term) {
	t := &term{
		Term: current, Detector: d, id: rand.Uint64(), began: time.Now(),
		table:    feature.NewTable[history](current, storeName),
		recorded: make(chan struct{}), rejected: make(chan struct{}, 1), unlinked: make(chan struct{}, 1),
		links: map[string]int{}, checked: map[string]bool{}, ahead: map[string]bool{}, evidence: map[string]receipt{},
		closed: map[string]bool{},
	}
	var err error
	t.Read(func(s *registry.State) { t.history, err = readHistory(s) })
	if err != nil {
		d.cfg.Log.Error("replacing an invalid record; the nodes' earlier receipts are ignored", "err", err)
		t.Read(func(s *registry.State) { t.history.Epoch = s.Recovery().GetEpoch() })
	}
	t.history.begin(leadership{ID: t.id, Term: t.Number}, d.cfg.Applied().Index)
	t.finding = t.history.Finding

	d.term.Store(t)
	t.Go(t.queryMembers)
	t.Go(func(ctx context.Context) {
		defer d.term.Store(nil)
		if t.store(ctx, t.history) {
			close(t.recorded)
			t.confirmEvidence(ctx)
		}
	})
}

// Routes implements feature.Feature.
func (*Detector) Routes() []feature.Route { return nil }

// Gauges implements feature.Feature.
func (*Detector) Gauges(func(string, float64)) {}

// Run returns ErrRewound when this node should recover the cluster, or nil when ctx is done.
func (d *Detector) Run(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-d.rewound:
		return ErrRewound
	}
}

// store commits a history. It returns false if the term ends first.
func (t *term) store(ctx context.Context, h history) bool {
	retry := backoff.Backoff{Min: time.Second, Max: time.Minute}
	for ctx.Err() == nil {
		err := t.table.Update(ctx, func(tx *feature.Tx[history]) error {
			tx.Put(historyKey, h)
			return nil
		})
		if err == nil {
			return true
		}
		backoff.Sleep(ctx, retry.Next())
		if ctx.Err() == nil {
			t.cfg.Log.Warn("failed to store the history of leaderships, retrying", "err", err)
		}
	}
	return false
}

// receiptKey returns the key that signs receipts. It changes when the CA is replaced, because a demoted or removed voter
// knows the key in the history.
func (t *term) receiptKey() (key []byte) {
	t.Read(func(s *registry.State) { key = slices.Concat(t.history.Key, s.Cluster().GetCaKey()) })
	return key
}

// examine reports whether the log has the writes of the receipt among a node's proofs. If not, it keeps the evidence.
func (t *term) examine(peer string, proofs ...[]byte) bool {
	r, signed := findReceipt(t.receiptKey(), proofs...)
	if !signed || !t.history.lacks(r, t.cfg.Self, t.cfg.Applied().Index) || t.isFromRestoredVoter(peer, r) {
		return true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, known := t.evidence[peer]; !known {
		t.evidence[peer] = r
		backoff.Wake(t.rejected)
	}
	return false
}

// isFromRestoredVoter reports whether a node has issued a receipt to itself as the only voter, although the cluster has
// several. Its image predates the others, so it led until it found them. It has gone back in time, and this log has not.
func (t *term) isFromRestoredVoter(peer string, r receipt) bool {
	return r.Epoch == t.history.Epoch && r.Voters == 1 && r.Issuer == fingerprint(peer) && t.cfg.Applied().Voters > 1
}

func (t *term) copyEvidence() map[string]receipt {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.evidence)
}

// confirmEvidence turns evidence into a Finding, and requests a recovery if that is safe. It runs until ctx is done.
//
// A deposed leader also lacks the writes of its successor, but it cannot commit anything after them. A quorum that
// accepts the Finding has therefore lost those writes.
func (t *term) confirmEvidence(ctx context.Context) {
	h := t.history
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.rejected:
		}
		h.Finding.Time = time.Now()
		for peer, r := range t.copyEvidence() {
			h.Finding.Epoch = max(h.Finding.Epoch, r.Epoch)
			h.Finding.Node = cmp.Or(h.Finding.Node, t.nameOf(peer))
		}
		if !t.store(ctx, h) {
			return
		}
		t.mu.Lock()
		t.finding = h.Finding
		t.mu.Unlock()
		t.cfg.Log.Error("the replicated state is older than a node; was this machine restored from an image?",
			"node", h.Finding.Node, "term", t.Number)

		// An agent that is still missing may know of other voters.
		backoff.Sleep(ctx, discoveryDelay)
		for ctx.Err() == nil && len(t.missingAgents()) > 0 {
			backoff.Sleep(ctx, queryInterval)
		}
		if ctx.Err() == nil && t.isOnlyQuorum() {
			backoff.Wake(t.rewound)
		}
	}
}

// nameOf prefers the directory, because the replicated state lacks the nodes that joined after the image was taken.
func (t *term) nameOf(peer string) (name string) {
	members := t.cfg.Members()
	if at := slices.IndexFunc(members, func(m Member) bool { return m.Peer == peer }); at >= 0 {
		return members[at].Name
	}
	t.Read(func(s *registry.State) { name = s.MemberName(peer) })
	return name
}

// isOnlyQuorum reports whether no other voters can have the lost writes. A recovery would make them discard those.
func (t *term) isOnlyQuorum() bool {
	for _, r := range t.copyEvidence() {
		if r.Voters != 1 || r.Issuer != fingerprint(t.cfg.Self) {
			return false
		}
	}
	// Voters may have been added after the last receipt. It takes two to form a majority without this node.
	others := 0
	for _, m := range t.cfg.Members() {
		if m.MayVote && m.Peer != t.cfg.Self {
			others++
		}
	}
	return others < 2 && t.cfg.Applied().Voters == 1
}

// AwaitedNodes returns the sorted names of the nodes that may have volumes which the replicated state lacks. No new
// volume should be created while there are any.
//
// That is the node of a Finding, until the recovery. The only voter cannot tell a restart from a restore, so for a short
// time it also waits for the agents that it has not heard from.
func (d *Detector) AwaitedNodes() []string {
	t := d.term.Load()
	if t == nil {
		return nil
	}
	t.mu.Lock()
	provenBy := t.finding.Node
	t.mu.Unlock()
	if provenBy != "" {
		return []string{provenBy}
	}
	return t.missingAgents()
}

// missingAgents returns the sorted names of the agents that the only voter has not heard from, during its returnPeriod.
func (t *term) missingAgents() []string {
	if time.Since(t.began) >= returnPeriod || t.cfg.Applied().Voters != 1 {
		return nil
	}
	names := map[string]string{} // by peer ID
	t.Read(func(s *registry.State) {
		for _, a := range s.Agents() {
			if a.GetStatus() == registry.Agent_ADMITTED {
				names[a.GetPeerId()] = s.MemberName(a.GetPeerId())
			}
		}
	})
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(names, func(peer, _ string) bool {
		_, hasEvidence := t.evidence[peer]
		return t.checked[peer] || hasEvidence
	})
	return slices.Sorted(maps.Values(names))
}

// Observe is a source of problems. It runs on the leader.
func (d *Detector) Observe(_ context.Context, s *problems.Snapshot) error {
	t := d.term.Load()
	if t == nil {
		return feature.ErrNotLeading
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	s.Rewind = problems.Rewind{ProvenBy: t.finding.Node, Ahead: maps.Clone(t.ahead)}
	for peer := range t.evidence {
		s.Rewind.Ahead[peer] = t.finding != Finding{}
	}
	return nil
}
