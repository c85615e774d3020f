package directory

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/p2p/identity"
)

// MaxNodes is how many a directory holds.
const MaxNodes = 1 << 14

// ErrStale: an announcement tells nothing new.
var ErrStale = errors.New("known already, or older than what is known")

// Node is what this node knows of one member.
type Node struct {
	Peer identity.PeerID
	Record
	Addresses []string // multiaddrs
	Reach     Reachability
	Trusts    uint64 // number of the newest authority that it believes
	Signer    uint64 // number of the authority that its certificate is of
	LastSeen  time.Time
	Alive     bool          // it answers this node; of a node that is not connected: it has lately been heard of
	RoundTrip time.Duration // from this node; 0: not measured
}

// Directory is who is there and who leads, as far as this node knows. Its
// methods may be called by anyone.
type Directory struct {
	self    identity.PeerID
	alive   time.Duration // how long one sign of life holds
	mu      sync.Mutex
	entries map[identity.PeerID]*entry
	held    map[[sha256.Size]byte]identity.PeerID // whose record has these bytes
	leading *Announcement                         // the latest leadership
	led     uint64                                // the sequence that brought it as it is
	heard   time.Time                             // when it came
	changed chan struct{}
	checked time.Time         // the last time expire ran
	epoch   uint64            // of the cluster, as far as is known
	voters  []identity.PeerID // of the latest leadership, also of before this process began
	saved   savedLeadership   // as it is on disk; whoever saves owns it
	removed removedMembers
	overlay bool // there are more nodes than this one connects to
	silence silenceTimeout
}

type entry struct {
	record    *Announcement // nil: connected, but its record has not come yet
	since     uint64        // the sequence that brought the record as it is
	connected bool
	until     time.Time // answers this node until then
	heard     time.Time // when its record came, or was made if that is not known; zero: it is gone
	seen      time.Time
	isAlive   bool        // as was last told
	asked     Version     // what its pulse told when it was last asked for what this node misses
	answered  time.Time   // when it had told all it knows
	trips     *roundTrips // nil: it was never connected

	failed          bool      // it could not be dialled last, and is not connected
	gossipSightings int       // how often it was heard of since, by gossip that others carry
	lastSighting    time.Time // the last time
	failedAlive     bool      // it could not be dialled after it was heard of, either

	missed  bool      // the leader says that it does not hear it
	givenUp time.Time // when its connections were last closed because it was silent
}

// New returns an empty directory of a node, for which one sign of life holds for so long.
func New(self identity.PeerID, alive time.Duration) *Directory {
	return &Directory{self: self, alive: alive, silence: silenceTimeout{least: alive}, entries: map[identity.PeerID]*entry{}, held: map[[sha256.Size]byte]identity.PeerID{}, changed: make(chan struct{})}
}

// SetEpoch has nothing heeded of an earlier one.
func (d *Directory) SetEpoch(epoch uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.epoch = epoch
}

// Epoch is the latest that this node has heard of.
func (d *Directory) Epoch() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.epoch
}

// Changed is closed at the next change of leadership, of a record or of who is
// alive. Take it first, look then, and wait last.
func (d *Directory) Changed() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.changed
}

// Nodes lists the members whose records are known, this one too, by name.
func (d *Directory) Nodes() []Node {
	d.mu.Lock()
	defer d.mu.Unlock()
	nodes := make([]Node, 0, len(d.entries))
	for p, e := range d.entries {
		if e.record != nil {
			nodes = append(nodes, d.node(p, e))
		}
	}
	slices.SortFunc(nodes, func(a, b Node) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Peer, b.Peer))
	})
	return nodes
}

// Len is how many members are known.
func (d *Directory) Len() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.entries)
}

// Node is one member; false if its record is not known.
func (d *Directory) Node(p identity.PeerID) (Node, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.entries[p]
	if e == nil || e.record == nil {
		return Node{}, false
	}
	return d.node(p, e), true
}

// node is called with the lock held.
func (d *Directory) node(p identity.PeerID, e *entry) Node {
	n := Node{Peer: p, Record: *e.record.Record, LastSeen: e.seen, Alive: e.isAlive, RoundTrip: e.trips.shortest()}
	n.Labels = maps.Clone(n.Labels)
	n.Addresses = slices.Clone(e.record.Addresses)
	n.Reach, n.Trusts, n.Signer = e.record.Reach, e.record.Trusts, e.record.signer()
	if p == d.self {
		n.Alive, n.LastSeen = true, time.Now()
	}
	return n
}

// tell wakes those who wait for a change. Called with the lock held.
func (d *Directory) tell() {
	close(d.changed)
	d.changed = make(chan struct{})
}

// Apply takes a verified announcement. It says whether that told anything new;
// the error says why it was not even a newer word for what is known.
// gossiped: it came as fresh gossip, not in an exchange of what is known.
func (d *Directory) Apply(a *Announcement, gossiped bool, now time.Time) (news bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if a.Leadership != nil {
		news, err = d.applyLeadership(a, now)
	} else {
		news, err = d.applyRecord(a, gossiped, now)
	}
	if e := d.entries[a.Peer]; err == nil && gossiped && e != nil && e.failed {
		e.gossipSightings, e.lastSighting = e.gossipSightings+1, now
	}
	return news, err
}

// echoesCount is how often a node has to be heard of: one word may have been under way
// when it died.
const echoesCount = 2

// Apart are the nodes that live, for others pass on what they announce, and that this one cannot dial. One that
// was down when it was dialled last, and is back, is not of them. In an overlay it may never be dialled again.
func (d *Directory) Apart(now time.Time) (n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, e := range d.entries {
		if (e.failedAlive || d.overlay) && e.gossipSightings >= echoesCount && now.Sub(e.lastSighting) < 5*d.recordEvery()/2 {
			n++
		}
	}
	return n
}

func (d *Directory) applyRecord(a *Announcement, gossiped bool, now time.Time) (bool, error) {
	e := d.entries[a.Peer]
	// An old record may be of a node that is long gone; but who is connected is here, and
	// its clock is wrong, or this node's.
	here := a.Peer == d.self || e != nil && e.connected
	if !here && now.Sub(a.issued()) > forgetAfter {
		return false, fmt.Errorf("record of %s: %w", a.Peer.Short(), ErrStale)
	}
	if e == nil {
		if len(d.entries) >= MaxNodes {
			return false, fmt.Errorf("record of %s: more than %d nodes", a.Peer.Short(), MaxNodes)
		}
		e = new(entry)
		d.entries[a.Peer] = e
	}
	if e.record != nil && e.record.Sequence >= a.Sequence {
		return false, fmt.Errorf("record of %s: %w", a.Peer.Short(), ErrStale)
	}
	news := e.record == nil || !sameRecord(e.record, a)
	if e.record != nil {
		delete(d.held, sha256.Sum256(e.record.Raw))
	}
	d.held[sha256.Sum256(a.Raw)] = a.Peer
	if e.record = a; news {
		e.since = a.Sequence
	}
	heard := a.issued()
	if gossiped || here || heard.After(now) {
		heard = now
	}
	e.missed = e.missed && !gossiped // until the leader says so again, which hears the same
	if heard.After(e.seen) {
		e.seen = heard
	}
	e.heard = heard
	if d.judge(e, now) || news {
		d.tell()
	}
	return news, nil
}

// Holds says whether an announcement is, byte for byte, one that was verified and is
// in the directory.
func (d *Directory) Holds(raw []byte) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, held := d.held[sha256.Sum256(raw)]
	return held || d.leading != nil && bytes.Equal(d.leading.Raw, raw)
}

// forget is called with the lock held.
func (d *Directory) forget(p identity.PeerID) {
	if e := d.entries[p]; e != nil && e.record != nil {
		delete(d.held, sha256.Sum256(e.record.Raw))
	}
	delete(d.entries, p)
}

func sameRecord(a, b *Announcement) bool {
	x, y := a.Record, b.Record
	return x.Name == y.Name && x.API == y.API && x.AgentAPI == y.AgentAPI && x.Version == y.Version &&
		x.Started.Equal(y.Started) && maps.Equal(x.Labels, y.Labels) && slices.Equal(a.Addresses, b.Addresses) && a.Reach == b.Reach &&
		a.Trusts == b.Trusts && a.signer() == b.signer()
}

// Addresses of every member that is known, for dialling.
func (d *Directory) Addresses() map[identity.PeerID][]string {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := make(map[identity.PeerID][]string, len(d.entries))
	for p, e := range d.entries {
		if p != d.self && e.record != nil {
			all[p] = e.record.Addresses
		}
	}
	return all
}
