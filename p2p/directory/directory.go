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

// MaxNodes is the maximum number of nodes in a directory.
const MaxNodes = 1 << 14

// ErrStale means that an announcement is a duplicate or is older than the one in the directory.
var ErrStale = errors.New("duplicate or outdated announcement")

// Node is this node's view of one cluster member.
type Node struct {
	Peer identity.PeerID
	Record
	Addresses []string // multiaddrs
	Reach     Reachability
	Trusts    uint64 // number of the newest CA that the node trusts
	Signer    uint64 // number of the CA that issued the node's certificate
	LastSeen  time.Time
	Alive     bool          // responds to this node or, if it is not connected, has announced itself recently
	RoundTrip time.Duration // round-trip time from this node; 0 if not measured
}

// Directory is this node's view of the cluster's members and its leader. It is safe for concurrent use.
type Directory struct {
	self    identity.PeerID
	alive   time.Duration // how long a peer counts as alive after it connects
	mu      sync.Mutex
	entries map[identity.PeerID]*entry
	held    map[[sha256.Size]byte]identity.PeerID // maps the hash of each stored record to its peer
	leading *Announcement                         // latest leadership announcement
	// leadershipSeq is the sequence number of the announcement that last changed the leadership.
	leadershipSeq uint64
	leadershipAt  time.Time // when the latest leadership announcement arrived
	changed       chan struct{}
	checked       time.Time         // when Expire last ran
	epoch         uint64            // latest known epoch of the cluster
	voters        []identity.PeerID // voters of the latest leadership, possibly restored from disk
	saved         savedLeadership   // copy of the data on disk; owned by the caller of Save
	removed       removedMembers
	overlay       bool // the cluster is too large for this node to connect to every member
	silence       silenceTimeout
}

type entry struct {
	record        *Announcement // nil if the peer is connected but its record has not arrived yet
	since         uint64        // sequence number of the announcement that last changed the record
	connected     bool
	until         time.Time // the peer counts as alive until this time
	heard         time.Time // when the record arrived (or was issued, if unknown); zero after a disconnect
	seen          time.Time
	isAlive       bool        // liveness as last reported to watchers
	syncedVersion Version     // version in the peer's heartbeat at the last completed sync
	syncedAt      time.Time   // time of the last completed sync with the peer
	trips         *roundTrips // nil if the peer has never been connected

	failed          bool      // the last dial failed and the peer is not connected
	gossipSightings int       // announcements from the peer received through gossip since a dial failed
	lastSighting    time.Time // time of the last such announcement
	failedAlive     bool      // a dial failed even after gossip had shown that the peer is alive

	missed     bool      // the leader reports the peer as unresponsive
	timedOutAt time.Time // when the peer's connections were last closed because it was unresponsive
}

// New returns an empty directory for node self. A peer counts as alive for the duration alive after it connects.
func New(self identity.PeerID, alive time.Duration) *Directory {
	return &Directory{self: self, alive: alive, silence: silenceTimeout{least: alive}, entries: map[identity.PeerID]*entry{}, held: map[[sha256.Size]byte]identity.PeerID{}, changed: make(chan struct{})}
}

// SetEpoch sets the cluster's epoch. Leadership announcements from earlier epochs are rejected.
func (d *Directory) SetEpoch(epoch uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.epoch = epoch
}

// Epoch returns the latest epoch that this node knows.
func (d *Directory) Epoch() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.epoch
}

// Changed returns a channel that is closed at the next change of the leadership, a record or a node's liveness. To
// avoid missing a change, get the channel before reading the directory, and then wait on it.
func (d *Directory) Changed() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.changed
}

// Nodes returns the members whose records are known, including this node, sorted by name.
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

// Len returns the number of known members.
func (d *Directory) Len() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.entries)
}

// Node returns one member, or false if its record is not known.
func (d *Directory) Node(p identity.PeerID) (Node, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.entries[p]
	if e == nil || e.record == nil {
		return Node{}, false
	}
	return d.node(p, e), true
}

// node converts an entry to a Node. The caller must hold d.mu.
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

// notifyChanged wakes all goroutines that are waiting on Changed. The caller must hold d.mu.
func (d *Directory) notifyChanged() {
	close(d.changed)
	d.changed = make(chan struct{})
}

// Apply adds a verified announcement to the directory and reports whether it changed the record or the leadership. It
// returns an error if the announcement is stale or is rejected. gossiped is true if the announcement has just arrived
// through gossip, and false if it came from a directory sync and may be old.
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

// minGossipSightings is how many announcements prove that an undialable node is alive. One is not enough, because it
// may have been in flight when the node died.
const minGossipSightings = 2

// Apart returns the number of nodes that this node cannot dial although gossip shows that they are alive. A node that
// was down during the last dial and has since come back is not counted, except in overlay mode, where it may never be
// dialed again.
func (d *Directory) Apart(now time.Time) (n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, e := range d.entries {
		if (e.failedAlive || d.overlay) && e.gossipSightings >= minGossipSightings && now.Sub(e.lastSighting) < 5*d.recordEvery()/2 {
			n++
		}
	}
	return n
}

func (d *Directory) applyRecord(a *Announcement, gossiped bool, now time.Time) (bool, error) {
	e := d.entries[a.Peer]
	// Reject an old record, because its node may be long gone. If the node is connected, the record only looks old
	// because one of the two clocks is wrong.
	here := a.Peer == d.self || e != nil && e.connected
	if !here && now.Sub(a.issued()) > deleteAfter {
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
	e.missed = e.missed && !gossiped // the leader receives the same gossip and can report the peer again
	if heard.After(e.seen) {
		e.seen = heard
	}
	e.heard = heard
	if d.updateLiveness(e, now) || news {
		d.notifyChanged()
	}
	return news, nil
}

// Holds reports whether the directory contains a verified announcement with exactly these bytes.
func (d *Directory) Holds(raw []byte) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, held := d.held[sha256.Sum256(raw)]
	return held || d.leading != nil && bytes.Equal(d.leading.Raw, raw)
}

// deleteEntry removes a peer from the directory. The caller must hold d.mu.
func (d *Directory) deleteEntry(p identity.PeerID) {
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

// Addresses returns the addresses of all other known members.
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
