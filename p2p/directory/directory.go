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
	"muster/p2p/lag"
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
	Alive     bool          // the node responds to this node, or the leader reports it as alive
	RoundTrip time.Duration // round-trip time from this node; 0 if not measured

	Confined      bool // a worker or gateway of a secured cluster; its addresses and other labels are only claims
	ReachDisputed bool // see Announcement.ReachDisputed
}

// Directory is this node's view of the cluster's members and its leader. On a worker of a large cluster, it normally
// holds only the voters and the connected peers. The remaining members are fetched on demand. It is safe for concurrent
// use.
type Directory struct {
	self  identity.PeerID
	alive time.Duration // how long a peer counts as alive after it connects
	lag   lag.Meter     // measures this process's scheduling delay

	mu       sync.Mutex
	entries  map[identity.PeerID]*entry
	down     map[identity.PeerID]bool              // the entries whose isAlive is false
	held     map[[sha256.Size]byte]identity.PeerID // maps the hash of each stored record to its peer
	names    nameIndex
	roles    roleIndex
	epoch    uint64            // latest known epoch of the cluster
	voters   []identity.PeerID // voters of the latest leadership, possibly restored from disk
	saved    savedLeadership   // copy of the data on disk; owned by the caller of Save
	restored position          // the saved position at startup
	removed  removedMembers
	confinement
	leaderState
	reports
	changes
	admitted  map[identity.PeerID]time.Time // join times of new members that have not connected yet
	nextCheck time.Time                     // when the next call of UpdateLiveness is due
}

type entry struct {
	record         *Announcement     // nil if the peer is connected but its record has not arrived yet
	sum            [sha256.Size]byte // hash of the record
	learned        time.Time         // when the record arrived
	recordRevision uint64            // the directory's revision at the last change of the record
	aliveRevision  uint64            // the directory's revision at the last change of isAlive

	connected   bool
	relayed     bool      // the connection goes through a relay
	contacted   bool      // a heartbeat has arrived on the current connection
	lastContact time.Time // time of the last direct contact with the peer
	until       time.Time // the peer counts as alive until this time, based on direct contact
	report      report    // the peer's liveness according to the leader
	reportFeed  uint64    // sequence number of the update stream from the leader that set the field report
	seen        time.Time // when the peer was last known to be alive
	isAlive     bool      // liveness as last reported to watchers
	lateAt      time.Time // when an overdue heartbeat last arrived
	timedOutAt  time.Time // when the peer's connections were last closed because it was unresponsive
	silence     silenceTimeout
	trips       *roundTrips // nil if the peer has never been connected
}

// New returns an empty directory for node self. A peer counts as alive for the duration alive after it connects.
func New(self identity.PeerID, alive time.Duration) *Directory {
	return &Directory{
		self: self, alive: alive, changes: newChanges(), names: nameIndex{}, roles: roleIndex{},
		down:    map[identity.PeerID]bool{},
		entries: map[identity.PeerID]*entry{}, held: map[[sha256.Size]byte]identity.PeerID{},
	}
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

// Nodes returns the members whose records are known, including this node, sorted by name.
func (d *Directory) Nodes() []Node {
	nodes := d.SharedNodes()
	for i := range nodes {
		nodes[i].unshare()
	}
	return nodes
}

// SharedNodes is like Nodes, but much cheaper in a large cluster. The caller must not modify labels or addresses.
func (d *Directory) SharedNodes() []Node {
	return d.SharedNodesWithRole(func(string) bool { return true })
}

// SharedNodesWithRole is like SharedNodes, but returns only the members whose role is wanted. Its cost does not depend
// on the other members. wanted receives the RoleLabel as members have announced it, and must not call the Directory.
func (d *Directory) SharedNodesWithRole(wanted func(role string) bool) []Node {
	d.mu.Lock()
	var peers []identity.PeerID
	for role, members := range d.roles {
		if wanted(role) {
			peers = slices.AppendSeq(slices.Grow(peers, len(members)), maps.Keys(members))
		}
	}
	nodes := make([]Node, len(peers))
	for i, p := range peers {
		nodes[i] = d.sharedNode(p, d.entries[p])
	}
	d.mu.Unlock() // heartbeats need the lock, so sort without it
	slices.SortFunc(nodes, func(a, b Node) int {
		if a.Name != b.Name {
			return cmp.Compare(a.Name, b.Name)
		}
		return cmp.Compare(a.Peer, b.Peer)
	})
	return nodes
}

// Len returns the number of members in this directory. See Size for the number in the cluster.
func (d *Directory) Len() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.entries)
}

// Node returns one member, or false if its record is not known.
func (d *Directory) Node(p identity.PeerID) (Node, bool) {
	n, known := d.SharedNode(p)
	n.unshare()
	return n, known
}

// SharedNode is like Node, but cheaper. The caller must not modify labels or addresses.
func (d *Directory) SharedNode(p identity.PeerID) (Node, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.entries[p]
	if e == nil || e.record == nil {
		return Node{}, false
	}
	return d.sharedNode(p, e), true
}

// IsDown reports whether a member's record is known, but the member is not alive. It is cheaper than Node.
func (d *Directory) IsDown(p identity.PeerID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.entries[p]
	return e != nil && e.record != nil && !e.isAlive && p != d.self
}

// DownNodes returns the members for which IsDown is true, in any order. Its cost does not depend on the other members.
// As with SharedNodes, the caller must not modify their labels or addresses.
func (d *Directory) DownNodes() (nodes []Node) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for p := range d.down {
		if e := d.entries[p]; e.record != nil && p != d.self {
			nodes = append(nodes, d.sharedNode(p, e))
		}
	}
	return nodes
}

// node converts an entry to a Node. The caller must hold d.mu.
func (d *Directory) node(p identity.PeerID, e *entry) Node {
	n := d.sharedNode(p, e)
	n.unshare()
	return n
}

func (n *Node) unshare() { n.Labels, n.Addresses = maps.Clone(n.Labels), slices.Clone(n.Addresses) }

// sharedNode is like node, but the result may share its labels and addresses with the record.
func (d *Directory) sharedNode(p identity.PeerID, e *entry) Node {
	n := Node{Peer: p, Record: *e.record.Record, LastSeen: e.seen, Alive: e.isAlive, RoundTrip: e.trips.shortest()}
	n.Addresses = e.record.Addresses
	n.Reach, n.Trusts, n.Signer = e.record.Reach, e.record.Trusts, e.record.signer()
	n.ReachDisputed = e.record.ReachDisputed
	d.correctClaims(&n, e.record.Signer)
	if p == d.self {
		n.Alive, n.LastSeen = true, time.Now()
	}
	return n
}

// Apply adds a verified announcement to the directory and reports whether it changed the record or the leadership. It
// returns an error if the announcement is stale or is rejected.
func (d *Directory) Apply(a *Announcement, now time.Time) (news bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if a.Leadership != nil {
		return d.applyLeadership(a, now)
	}
	return d.applyRecord(a, false, now)
}

// ApplyFromLeader is like Apply, but trusts the leader's copy of a record for nodes that this node is not connected to.
// That copy replaces the stored record even if it has a lower sequence number, which happens after a node's clock was
// set back.
func (d *Directory) ApplyFromLeader(a *Announcement, now time.Time) (news bool, err error) {
	if a.Leadership != nil {
		return d.Apply(a, now)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.entries[a.Peer]
	return d.applyRecord(a, e != nil && !e.connected, now)
}

func (d *Directory) applyRecord(a *Announcement, replace bool, now time.Time) (bool, error) {
	if d.entries[a.Peer] == nil && len(d.entries) >= MaxNodes {
		return false, fmt.Errorf("cannot add node %s: the directory is full (%d nodes)", a.Peer.Short(), MaxNodes)
	}
	e := d.entryOf(a.Peer)
	if e.record != nil && e.record.Sequence >= a.Sequence && !replace {
		return false, fmt.Errorf("record of %s: %w", a.Peer.Short(), ErrStale)
	}
	news := e.record == nil || !sameRecord(e.record, a)
	if e.record != nil {
		delete(d.held, e.sum)
	}
	e.sum = sha256.Sum256(a.Raw)
	d.held[e.sum] = a.Peer
	d.names.replace(a.Peer, e.record, a)
	d.roles.replace(a.Peer, e.record, a)
	e.record, e.learned = a, now
	if issued := a.issued(); issued.After(e.seen) && !issued.After(now) {
		e.seen = issued
	}
	if news {
		e.recordRevision = d.notifyChanged(a.Peer)
	}
	d.updateLiveness(a.Peer, e, now)
	return news, nil
}

// Outdated reports whether a forwarded record is so old that its node may have left long ago. It returns false for a
// connected node, whose record can look old only because of clock skew.
func (d *Directory) Outdated(a *Announcement, now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.entries[a.Peer]
	return a.Record != nil && (e == nil || !e.connected) && now.Sub(a.issued()) > deleteAfter
}

// RecordOf returns the announcement of a node's record, or nil if the directory has none.
func (d *Directory) RecordOf(p identity.PeerID) *Announcement {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e := d.entries[p]; e != nil {
		return e.record
	}
	return nil
}

// OwnAnnouncements returns this node's latest announcements: its record and, if it is the leader, its leadership.
func (d *Directory) OwnAnnouncements() (record, leadership *Announcement) {
	record = d.RecordOf(d.self)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.leading != nil && d.leading.Peer == d.self {
		leadership = d.leading
	}
	return record, leadership
}

// HasAnnouncement reports whether the directory contains a verified announcement with exactly these bytes.
func (d *Directory) HasAnnouncement(raw []byte) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, held := d.held[sha256.Sum256(raw)]
	return held || d.leading != nil && bytes.Equal(d.leading.Raw, raw)
}

// entryOf returns a peer's entry, creating it if necessary. The caller must hold d.mu.
func (d *Directory) entryOf(p identity.PeerID) *entry {
	e := d.entries[p]
	if e == nil {
		e = new(entry)
		d.entries[p], d.down[p] = e, true
		delete(d.admitted, p)
	}
	return e
}

// deleteEntry removes a peer from the directory. The caller must hold d.mu.
func (d *Directory) deleteEntry(p identity.PeerID) {
	e := d.entries[p]
	delete(d.entries, p)
	delete(d.down, p)
	if e != nil && e.record != nil {
		delete(d.held, e.sum)
		d.names.replace(p, e.record, nil)
		d.roles.replace(p, e.record, nil)
		d.notifyChanged(p)
	}
}

func sameRecord(a, b *Announcement) bool {
	x, y := a.Record, b.Record
	return x.Name == y.Name && x.API == y.API && x.AgentAPI == y.AgentAPI && x.Version == y.Version &&
		x.Started.Equal(y.Started) && maps.Equal(x.Labels, y.Labels) && slices.Equal(a.Addresses, b.Addresses) && a.Reach == b.Reach &&
		a.Trusts == b.Trusts && a.ReachDisputed == b.ReachDisputed && sameCertificate(a, b)
}

// sameCertificate reports whether two announcements contain the same signer certificate. An announcement with a renewed
// certificate must be treated as a change, so that it reaches all nodes before the old certificate expires.
func sameCertificate(a, b *Announcement) bool {
	return a.signer() == b.signer() && (a.Signer == nil || b.Signer == nil || a.Signer.NotAfter.Equal(b.Signer.NotAfter))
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
