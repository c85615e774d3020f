package directory

import (
	"fmt"
	"hash/fnv"
	"maps"
	"slices"

	"muster/p2p/identity"
)

// The "core" of a directory is the subset that every node stores: the current leadership and the voters' records.

// changes notifies the watchers of a Directory.
type changes struct {
	revision     uint64        // increases with every change
	changed      chan struct{} // closed at the next change
	coreChanged  chan struct{} // closed at the next change of the leadership or the voters; see CoreChanged
	coreDigest   uint32        // result of CoreDigest; 0 while no leader is known
	notifiedSize int           // size of the cluster when coreChanged was last closed

	recent []identity.PeerID // the node that each of the latest revisions concerned, oldest first
}

// minRecent is how many revisions are retained in addition to one per member.
const minRecent = 16

func newChanges() changes {
	return changes{changed: make(chan struct{}), coreChanged: make(chan struct{})}
}

// Changed returns a channel that is closed at the next change of the leadership, a record or a node's liveness. To
// avoid missing a change, get the channel before reading the directory, and then wait on it.
func (d *Directory) Changed() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.changed
}

// ChangedSince returns the nodes whose record or liveness may have changed after a revision, and the current revision.
// If the revision is 0 or too old, it returns all current members, so the deleted ones are then missing.
func (d *Directory) ChangedSince(since uint64) (peers []identity.PeerID, revision uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.changedSince(since), d.revision
}

// changedSince requires d.mu.
func (d *Directory) changedSince(since uint64) []identity.PeerID {
	missed := d.revision - since
	if since == 0 || missed > uint64(len(d.recent)) {
		return slices.AppendSeq(make([]identity.PeerID, 0, len(d.entries)), maps.Keys(d.entries))
	}
	peers := slices.Clone(d.recent[len(d.recent)-int(missed):])
	peers = slices.DeleteFunc(peers, func(p identity.PeerID) bool { return p == "" })
	slices.Sort(peers)
	return slices.Compact(peers)
}

// Version returns a number that increases whenever a Node changes, apart from its LastSeen and RoundTrip.
func (d *Directory) Version() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.revision + d.ownerChanges
}

// CoreChanged is like Changed, but ignores changes to workers. It covers only the leadership, the voters, this node's
// own record and large changes of the cluster size. These changes are rare, so the leader can afford one watcher per
// member.
func (d *Directory) CoreChanged() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.coreChanged
}

// notifyChanged wakes the watchers after a change that concerns node p, and returns the new revision. The caller must
// hold d.mu.
func (d *Directory) notifyChanged(p identity.PeerID) uint64 {
	d.revision++
	if retained := len(d.entries) + minRecent; len(d.recent) >= 2*retained {
		d.recent = slices.Delete(d.recent, 0, len(d.recent)-retained)
	}
	d.recent = append(d.recent, p)

	close(d.changed)
	d.changed = make(chan struct{})
	if p == d.self || slices.Contains(d.voters, p) || !similarSize(d.size(), d.notifiedSize) {
		d.coreDigest, d.notifiedSize = d.digestCore(), d.size()
		close(d.coreChanged)
		d.coreChanged = make(chan struct{})
	}
	return d.revision
}

// CoreDigest returns a digest of the leadership and the voters' addresses. If two nodes have different digests, they
// exchange the announcements that CoreAnnouncements returns.
func (d *Directory) CoreDigest() uint32 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.coreDigest
}

// digestCore hashes the leadership and the voters' addresses. It omits the sequence numbers, which also change
// when the same content is signed again.
func (d *Directory) digestCore() uint32 {
	if d.leading == nil {
		return 0
	}
	h, l := fnv.New32a(), d.leading.Leadership
	fmt.Fprintf(h, "%d %d %s %x %x %x %d", l.Epoch, l.Term, l.Voters, l.RemovedSum, l.Handover, l.Retirement, l.Issuing)
	for _, p := range l.Voters {
		if e := d.entries[p]; e != nil && e.record != nil {
			fmt.Fprint(h, p, e.record.Addresses)
		}
	}
	return h.Sum32()
}

// CoreAnnouncements returns the leadership announcement, followed by the voters' records. It is empty if no leader is
// known.
func (d *Directory) CoreAnnouncements() (all [][]byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.leading == nil {
		return nil
	}
	all = append(all, d.leading.Raw)
	for _, p := range d.voters {
		if e := d.entries[p]; e != nil && e.record != nil {
			all = append(all, e.record.Raw)
		}
	}
	return all
}
