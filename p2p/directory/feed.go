package directory

import (
	"slices"
	"time"

	"muster/p2p/identity"
)

// The leader is the only node that monitors every member. It sends each of them a feed of its directory: the current
// state first, and then the changes. This file computes the feed on the leader and applies it on the other nodes.

const (
	// SmallCluster is the cluster size up to which every node receives the whole directory. In larger clusters, sending
	// each change to each node is too expensive.
	SmallCluster = 32

	maxContacts = 8 // number of other workers' addresses that a worker receives as fallback contacts
	// sizeSettlesAfter is how long a new leader keeps using the cluster size that the previous leader reported. The new
	// leader cannot count the members until they have reconnected.
	sizeSettlesAfter = 10 * time.Minute
)

// Update is one message in the stream of directory changes that the leader sends to each member.
type Update struct {
	Announcements [][]byte `json:"announcements,omitempty"`
	Members       []Status `json:"members,omitempty"`
	// Contacts holds the addresses of a few workers. The receiver uses them to find the cluster again if it cannot
	// reach any voter.
	Contacts map[identity.PeerID][]string `json:"contacts,omitempty"`
	Size     int                          `json:"size,omitempty"`     // number of members
	Complete bool                         `json:"complete,omitempty"` // the feed covers all members, not just voters
	More     bool                         `json:"more,omitempty"`     // the update continues in the next message
}

// Status is the leader's report on one member.
type Status struct {
	Peer  identity.PeerID `json:"peer"`
	Alive bool            `json:"alive,omitempty"`
	Idle  time.Duration   `json:"idle,omitempty"` // time since an unresponsive member was last seen; 0 if never
}

// Cursor tracks which directory changes the leader has sent to one follower.
type Cursor struct {
	wantsAll bool
	held     map[[IndexEntrySize]byte]bool // records that the follower had when the feed started
	revision uint64                        // the follower has all changes up to this revision
	complete bool
	size     int
}

// NewCursor returns the cursor for a new follower. index lists the records that the follower already has. The follower
// is sent only the leadership and the voters, unless it wants all members or the cluster is small.
func NewCursor(wantsAll bool, index []byte) *Cursor {
	return &Cursor{wantsAll: wantsAll, held: parseIndex(index)}
}

// NextUpdate returns the changes that a follower has not received yet and moves its cursor past them. It returns false
// if there are none. The returned channel is closed when there may be further changes.
func (d *Directory) NextUpdate(c *Cursor, now time.Time) (u Update, news bool, changed <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	u.Size = d.size()
	u.Complete = c.wantsAll || u.Size <= SmallCluster
	first, since := c.revision == 0 || u.Complete != c.complete, c.revision
	if d.leading != nil && d.leadershipRevision > since {
		u.Announcements = append(u.Announcements, d.leading.Raw)
	}
	// Send the full state of the covered members, because the set of covered members may have changed.
	if first || !u.Complete && d.leadershipRevision > since {
		since = 0
	}
	if u.Complete {
		changed = d.changed
		for _, p := range d.changedSince(since) {
			d.addChanges(&u, p, d.entries[p], since, c.held, now)
		}
	} else {
		changed = d.coreChanged
		for _, p := range d.voters {
			d.addChanges(&u, p, d.entries[p], since, c.held, now)
		}
		if first {
			u.Contacts = d.contacts()
		}
	}
	news = first || len(u.Announcements) > 0 || len(u.Members) > 0 || !similarSize(u.Size, c.size)
	if news {
		c.size = u.Size
	}
	c.revision, c.complete, c.held = d.revision, u.Complete, nil
	return u, news, changed
}

// addChanges adds a member's record and status to u if they have changed after the revision since.
func (d *Directory) addChanges(u *Update, p identity.PeerID, e *entry, since uint64, held map[[IndexEntrySize]byte]bool, now time.Time) {
	if e == nil || e.record == nil || max(e.recordRevision, e.aliveRevision) <= since {
		return
	}
	if e.recordRevision > since && !held[[IndexEntrySize]byte(e.sum[:])] {
		u.Announcements = append(u.Announcements, e.record.Raw)
	}
	if p == d.self {
		return
	}
	s := Status{Peer: p, Alive: e.isAlive}
	if !s.Alive && !e.seen.IsZero() {
		s.Idle = now.Sub(e.seen)
	}
	u.Members = append(u.Members, s)
}

// contacts returns the addresses of a few live workers, preferring those that any node can dial. Map iteration makes the
// choice random.
func (d *Directory) contacts() map[identity.PeerID][]string {
	some, examined := map[identity.PeerID][]string{}, 0
	for p, e := range d.entries {
		if examined++; len(some) == maxContacts || examined > 16*maxContacts {
			break
		}
		// Prefer directly reachable workers. After examining enough entries, accept workers behind NAT too.
		settle := examined > min(8*maxContacts, len(d.entries)/2)
		if e.record != nil && e.isAlive && (settle || e.record.Reach != ReachRelayed) && !slices.Contains(d.voters, p) {
			some[p] = e.record.Addresses
		}
	}
	return some
}

// report is a member's liveness as last reported by the leader.
type report int

const (
	unreported report = iota
	reportedAlive
	reportedDead
)

// reports holds the state of the update stream (the feed) that this node receives from the leader.
type reports struct {
	reporter     identity.PeerID // leader whose feed is being received; "" if there is none
	feed         uint64          // sequence number of the current feed; incremented when a feed ends
	reportsUntil time.Time       // the leader's liveness reports are trusted until this time
	complete     bool            // the feed covers all members and is up to date
	reportedSize int             // size of the cluster as last reported, possibly restored from disk
}

// ApplyReports applies the statuses and the size in an update from the leader. The caller must already have verified
// and applied the update's announcements.
func (d *Directory) ApplyReports(leader identity.PeerID, u Update, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.reportsUntil = now.Add(d.alive + d.reportGrace())
	for _, s := range u.Members {
		e := d.entries[s.Peer]
		if e == nil || s.Peer == d.self || s.Peer == leader {
			continue
		}
		e.reportFeed = d.feed
		switch {
		case s.Alive:
			e.report = reportedAlive
		case now.Sub(e.lastContact) < d.alive && e.connected:
			// The member still responds to this node, so ignore the leader's report that it is dead.
			e.report = unreported
		default:
			e.report = reportedDead
			if s.Idle > 0 && now.Sub(e.lastContact) > s.Idle {
				e.seen = now.Add(-s.Idle)
			}
		}
		d.updateLiveness(s.Peer, e, now)
	}
	if u.More {
		return
	}
	if !u.Complete || d.reporter == "" {
		d.dropUncovered(u.Complete, now)
	}
	d.reporter, d.complete, d.reportedSize = leader, u.Complete, min(u.Size, MaxNodes)
	d.extendReports(d.entries[leader])
	d.notifyChanged("")
}

// dropUncovered discards directory data that the leader no longer keeps up to date. It always discards liveness reports
// from earlier update streams. If the current stream covers only some members, it also deletes all members except this
// node, the voters and the connected peers.
func (d *Directory) dropUncovered(complete bool, now time.Time) {
	for p, e := range d.entries {
		covered := complete || p == d.self || slices.Contains(d.voters, p)
		switch {
		case !covered && !e.connected:
			d.deleteEntry(p)
		case !covered || e.reportFeed != d.feed:
			e.report = unreported
			d.updateLiveness(p, e, now)
		}
	}
}

// extendReports keeps the liveness reports valid while the leader that sent them is alive, and for a grace period
// afterwards.
func (d *Directory) extendReports(reporter *entry) {
	if reporter != nil {
		d.reportsUntil = later(d.reportsUntil, reporter.until.Add(d.reportGrace()))
	}
}

// reportGrace returns how long the leader's liveness reports stay valid after the connection to the leader is lost. The
// period is long enough for an election and for the members to reach the new leader.
func (d *Directory) reportGrace() time.Duration {
	return 2*time.Second + time.Duration(d.size())*5*time.Millisecond
}

// RecordFeedClosed records that the stream of updates from the leader has ended.
func (d *Directory) RecordFeedClosed(now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if limit := now.Add(d.reportGrace()); d.reportsUntil.After(limit) {
		d.reportsUntil = limit
	}
	d.reporter, d.complete, d.feed = "", false, d.feed+1
}

// FeedState reports whether this node is receiving directory updates from a live leader, and whether the updates cover
// all members. Both results are true on the leader itself.
func (d *Directory) FeedState(now time.Time) (live, complete bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.leader() == d.self {
		return true, true
	}
	d.updateLed(now)
	live = d.reporter != "" && d.aliveNow(d.reporter, now)
	return live, live && d.complete
}

// Size returns the approximate number of members in the cluster, including those that are not in this directory.
func (d *Directory) Size() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.size()
}

func (d *Directory) size() int { return max(len(d.entries)+len(d.admitted), d.reportedSize) }

// similarSize reports whether two cluster sizes are close enough to use the same settings. They must differ by at most
// 25 %, and either both or neither must exceed SmallCluster.
func similarSize(a, b int) bool {
	return 4*max(a, b) <= 5*min(a, b) && (a <= SmallCluster) == (b <= SmallCluster)
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
