package network

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/node/netmap"
	"muster/node/network/ipam"
	"muster/node/network/replica"
	"muster/p2p/host"
)

const reportsPerSecond, reportBurst = 1, 20

var errNotLeading = errors.New("this node is not the leader")

// follower is the leader's state for one connected node. Leader.mu guards the fields that change.
type follower struct {
	id   netmap.NodeID
	wake chan struct{} // signals that there may be something to send; capacity 1

	observed netip.Addr // the last known source address of the node's connections, if any
	request  request
	pending  bool // the node's latest request has not been applied to the map yet
	answered bool // at least one request has been applied, so the map may be sent to the node
	problem  string
}

// pendingRequest is a follower's request that the current build of the map is applying.
type pendingRequest struct {
	from     *follower
	report   *ipam.Report
	observed netip.Addr
	problem  string
}

func (r *pendingRequest) apply(addresses *ipam.State) {
	if r.report == nil {
		addresses.Withdraw(r.from.id)
	} else if err := addresses.Register(r.from.id, *r.report, r.observed); err != nil {
		r.problem = err.Error()
	}
}

// takeRequests returns the followers' requests that have not been applied yet. If the flag is set, it returns the
// applied requests too. It also returns the number of followers, and whether any of them is an ingress node.
func (l *Leader) takeRequests(all bool) (requests []*pendingRequest, followers int, ingress bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.followers {
		if f.pending || all {
			requests = append(requests, &pendingRequest{from: f, report: f.request.Report, observed: f.observed})
			f.pending = false
		}
		ingress = ingress || f.request.Ingress
	}
	return requests, len(l.followers), ingress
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
			f.observed, f.pending = observed, true
			l.Invalidate()
		}
		l.mu.Unlock()
	}
}

// publish sends a new version of the map to all followers, and marks the given requests as applied.
func (l *Leader) publish(table *replica.Table, requests []*pendingRequest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range requests {
		r.from.answered, r.from.problem = true, r.problem
		notify(r.from.wake)
	}
	if table != l.table {
		l.table = table
		for _, f := range l.followers {
			notify(f.wake)
		}
	}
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
	g, ctx := errgroup.WithContext(ctx)
	defer context.AfterFunc(term, func() { abort(conn) })()
	defer context.AfterFunc(ctx, func() { abort(conn) })()
	var first request
	if err := host.ReadFrame(conn, maxRequest, &first); err != nil {
		return err
	}
	if err := l.reports.Wait(ctx, string(id), 1); err != nil {
		return err
	}
	f := &follower{id: id, observed: l.cluster.RemoteIP(id), wake: make(chan struct{}, 1)}
	defer l.addFollower(f)()
	l.submit(f, first)
	g.Go(func() error { return l.sendUpdates(ctx, conn, f, first.Digests) })
	g.Go(func() error {
		for {
			var next request
			if err := host.ReadFrame(conn, maxRequest, &next); err != nil {
				return err
			}
			if err := l.reports.Wait(ctx, string(id), 1); err != nil {
				return err
			}
			l.submit(f, next)
		}
	})
	return g.Wait()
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

// addFollower registers a follower. It replaces any earlier connection from the same node.
func (l *Leader) addFollower(f *follower) (remove func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.followers[f.id] = f
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.followers[f.id] == f {
			delete(l.followers, f.id)
		}
	}
}

func (l *Leader) submit(f *follower, r request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f.request, f.pending = r, true
	l.Invalidate()
}

// sendUpdates keeps a follower's map up to date. Each update is the difference between the follower's copy and the
// newest map. A slow follower therefore skips versions instead of building up a queue.
func (l *Leader) sendUpdates(ctx context.Context, conn net.Conn, f *follower, digests []byte) error {
	var sent *replica.Table
	var sentProblem string
	var due <-chan time.Time // fires when an update that was delayed may be sent
	pace := newPacer()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-f.wake:
		case <-due:
		}
		l.mu.Lock()
		table, answered, followers, u := l.table, f.answered, len(l.followers), update{Problem: f.problem}
		l.mu.Unlock()
		switch {
		case table == nil || !answered:
			continue
		case sent == nil:
			u.Update = table.UpdateFromDigests(digests)
		default:
			if u.Update = table.UpdateSince(sent); u.Empty() && u.Problem == sentProblem {
				sent = table
				continue
			}
		}
		canWait := sent != nil && u.Problem == sentProblem && sent.CanWait(u.Update, f.id)
		if wait := pace.delay(time.Now(), followers, canWait); wait > 0 {
			due = time.After(wait)
			continue
		}
		if err := host.WriteFrame(conn, maxUpdate, u); err != nil {
			return err
		}
		sent, sentProblem = table, u.Problem
	}
}

// abort interrupts the reads and writes on conn. Closing a mesh stream would first wait for buffered data.
func abort(conn net.Conn) {
	if s, ok := conn.(host.Stream); ok {
		_ = s.Reset() // fails only if the stream is already closed
		return
	}
	conn.Close()
}
