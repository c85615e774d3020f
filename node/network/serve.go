package network

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/node/netmap"
	"muster/node/network/subset"
	"muster/p2p/host"
)

const reportsPerSecond, reportBurst = 1, 20

var errNotLeading = errors.New("this node is not the leader")

// follower is the leader's state for one connected node. Leader.mu guards the fields that change.
type follower struct {
	id         netmap.NodeID
	disconnect context.CancelFunc
	wake       chan struct{} // signals that the map may have changed; capacity 1
	requested  chan struct{} // signals that a request is ready for its response; capacity 1

	observed netip.Addr // the last known source address of the node's connections, if any
	request  request
	answered bool    // at least one request has been applied, so the map may be sent to the node
	delayed  bool    // its sender has a timer for the next update that can wait
	changes  urgency // of the changes to its map since the last selection
	problem  string

	topics  []subset.Topic // see subscribers
	entries int            // the size of its partial map

	// Owned by sendUpdates.
	cache      subset.Cache
	hasWhole   bool
	wholeUntil time.Time        // set when its part is too large
	wholeAfter time.Time        // see wholeMapDue
	wholeTimer <-chan time.Time // fires at wholeAfter
}

// urgency classifies the changes that a follower has not been sent yet. The most urgent one counts.
type urgency int

const (
	unchanged   urgency = iota
	deferrable          // none is urgent or concerns the follower's own node
	maybeUrgent         // the content of the update decides
)

// pendingRequest is a follower's request that the current update of the map is applying.
type pendingRequest struct {
	request
	from     *follower
	observed netip.Addr
	problem  string
}

// takeChanges returns the requests and the changes of inputs that have not been applied to the map yet.
func (l *Leader) takeChanges() (requests []*pendingRequest, inputs []input) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.pending.Take() {
		if l.followers[f.id] == f {
			requests = append(requests, &pendingRequest{request: f.request, from: f, observed: f.observed})
		}
	}
	return requests, l.staleInputs.Take()
}

// resubmitRequests makes takeChanges return the requests of all followers.
func (l *Leader) resubmitRequests() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.followers {
		l.pending.Add(f)
	}
}

// refreshAddresses applies a follower's report again if its source address has changed. The address at the time that
// the stream opened may be that of a dead connection, and a node cannot report that its NAT router has a new address.
func (l *Leader) refreshAddresses() {
	l.mu.Lock()
	followers := slices.Collect(maps.Values(l.followers))
	l.mu.Unlock()
	for _, f := range followers {
		observed := l.cluster.RemoteIP(f.id)
		l.mu.Lock()
		if observed.IsValid() && observed != f.observed && f.request.Report != nil {
			f.observed = observed
			l.pending.Add(f)
		}
		l.mu.Unlock()
	}
}

// refreshVoters schedules a recheck if the voters have changed, because partial maps depend on them.
func (l *Leader) refreshVoters() {
	voters := l.cluster.Voters()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.latest != nil && !slices.Equal(l.latest.voters, voters) {
		l.staleInputs.Add(input{})
	}
}

// publish wakes the followers that a version of the map affects, and returns their number. It marks the given
// requests as applied.
func (l *Leader) publish(next *Snapshot, requests []*pendingRequest) (affected int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range requests {
		r.from.answered, r.from.problem = true, r.problem
		notify(r.from.requested)
	}
	recordChange := func(f *follower, canWait bool) {
		change := maybeUrgent
		if canWait && !next.changed.HasNode(f.id) {
			change = deferrable
		}
		f.changes = max(f.changes, change)

		alreadyWoken := len(f.wake) > 0
		if alreadyWoken || (f.delayed && change == deferrable) {
			return
		}
		notify(f.wake)
		affected++
	}
	l.subscribers.visitAffected(l.latest, next, recordChange)

	// A follower that waits for the removal of a task still holds the task's node, but none of its topics lists it.
	if next != l.latest && next.removesNode {
		for _, f := range l.followers {
			if f.changes == deferrable {
				recordChange(f, false)
			}
		}
	}
	l.latest = next
	return affected
}

// Serve sends the network map and its updates to a member over conn. It closes conn and returns when the connection
// fails, ctx is done or the leadership term ends.
func (l *Leader) Serve(ctx context.Context, conn net.Conn, id netmap.NodeID) error {
	defer conn.Close()
	l.mu.Lock()
	term := l.term
	l.mu.Unlock()
	if term.Err() != nil {
		return errNotLeading
	}
	ctx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	g, ctx := errgroup.WithContext(ctx)
	defer context.AfterFunc(term, func() { abort(conn) })()
	defer context.AfterFunc(ctx, func() { abort(conn) })()
	first, err := readRequest(conn)
	if err != nil {
		return err
	}
	if err := l.reports.Wait(ctx, string(id), 1); err != nil {
		return err
	}
	f := &follower{
		id: id, observed: l.cluster.RemoteIP(id), wake: make(chan struct{}, 1), requested: make(chan struct{}, 1),
		request: first, hasWhole: first.HasWhole, disconnect: disconnect,
	}
	defer l.addFollower(f)()
	l.submit(f, first, true)
	g.Go(func() error { return l.sendUpdates(ctx, conn, f, first.Digests) })
	g.Go(func() error { return l.receiveRequests(ctx, conn, f, first) })
	return g.Wait()
}

// receiveRequests applies a follower's further requests. A request that changes only the keys leaves the map as it is.
func (l *Leader) receiveRequests(ctx context.Context, conn net.Conn, f *follower, last request) error {
	for {
		next, err := readRequest(conn)
		if err != nil {
			return err
		}
		isReport := next.Part == nil || next.Ingress != last.Ingress || !reflect.DeepEqual(next.Report, last.Report)
		if isReport {
			err = l.reports.Wait(ctx, string(f.id), 1)
		} else {
			l.mu.Lock()
			entries := f.entries
			l.mu.Unlock()
			err = l.limitSelections(ctx, f.id, entries+len(next.Part.Keys))
		}
		if err != nil {
			return err
		}
		l.submit(f, next, isReport)
		last = next
	}
}

func readRequest(conn net.Conn) (r request, err error) {
	if err := host.ReadFrame(conn, maxRequest, &r); err != nil {
		return r, err
	}
	return r, r.Part.check()
}

// limitSelections waits until a member may request a selection of the given size.
func (l *Leader) limitSelections(ctx context.Context, id netmap.NodeID, entries int) error {
	return l.selections.Wait(ctx, string(id), selectionCost(entries))
}

// Pipe returns an in-memory connection on which the leader's own node receives the network map. Updates are sent until
// the connection is closed or ctx is done.
func (l *Leader) Pipe(ctx context.Context, self netmap.NodeID) net.Conn {
	here, there := net.Pipe()
	go func() {
		l.log.Debug("stopped serving the network map locally", "err", l.Serve(ctx, there, self))
	}()
	return here
}

// addFollower registers a follower. It closes any earlier connection from the same node, so that a member holds at
// most one update.
func (l *Leader) addFollower(f *follower) (remove func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if old := l.followers[f.id]; old != nil {
		old.disconnect()
	}
	l.followers[f.id] = f
	l.subscribers.set(f, nil)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.subscribers.remove(f)
		l.pending.Remove(f)
		if l.followers[f.id] == f {
			delete(l.followers, f.id)
		}
	}
}

func (l *Leader) submit(f *follower, r request, isReport bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f.request = r
	if isReport {
		l.pending.Add(f)
		notify(l.dirty)
	}
	notify(f.requested) // new keys need not wait for the update
}

// abort interrupts the reads and writes on conn. Closing a mesh stream would first wait for buffered data.
func abort(conn net.Conn) {
	if s, ok := conn.(host.Stream); ok {
		_ = s.Reset() // fails only if the stream is already closed
		return
	}
	conn.Close()
}
