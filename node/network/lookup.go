package network

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"

	"muster/node/netmap"
	"muster/node/network/replica"
	"muster/p2p/host"
)

// lookupServer answers the requests of workers that have no leader, from this node's copy of the whole map.
type lookupServer struct {
	follower *Follower
	leader   *Leader // for its list of voters and its limits

	mu     sync.Mutex
	cached *Snapshot
}

// serve answers one request on LookupProtocol.
func (s *lookupServer) serve(ctx context.Context, conn net.Conn, id netmap.NodeID) error {
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { abort(conn) })()
	var r partRequest
	if err := host.ReadFrame(conn, maxRequest, &r); err != nil {
		return err
	}
	if err := errors.Join(r.check(), s.leader.limitSelections(ctx, id, len(r.Keys))); err != nil {
		return err
	}
	whole := s.snapshot()
	if whole == nil {
		return host.WriteFrame(conn, maxUpdate, update{Problem: "the voter does not have the whole network map"})
	}
	release, err := s.leader.slots.acquire(ctx, s.leader.slots.priority, nil)
	if err != nil {
		return err
	}
	entries := whole.index.Lookup(id, r.Keys)
	release()
	if err := s.leader.limitSelections(context.WithoutCancel(ctx), id, len(entries)); err != nil {
		return err
	}
	return host.WriteFrame(conn, maxUpdate, update{Entries: entries})
}

func (s *lookupServer) snapshot() *Snapshot {
	m, table := s.follower.replica()
	if m.Scope != nil || len(m.Nodes) == 0 {
		return nil
	}
	voters := s.leader.cluster.Voters()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cached == nil || s.cached.table != table || !slices.Equal(s.cached.voters, voters) {
		s.cached = newSnapshot(m, table, voters)
	}
	return s.cached
}

type dialFunc func(context.Context, netmap.NodeID) (net.Conn, error)

// lookUpAtAny sends keys to all voters concurrently, and returns the first response.
func lookUpAtAny(ctx context.Context, voters []netmap.NodeID, dial dialFunc, keys []netmap.Key) (replica.Entries, error) {
	var requests sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	responses, errs := make(chan replica.Entries, len(voters)), make([]error, len(voters))
	for i, voter := range voters {
		requests.Go(func() {
			var entries replica.Entries
			if entries, errs[i] = lookUpAt(ctx, voter, dial, keys); errs[i] == nil {
				responses <- entries
				cancel()
			}
		})
	}
	if requests.Wait(); len(responses) == 0 {
		return nil, errors.Join(errNoSource, errors.Join(errs...))
	}
	return <-responses, nil
}

func lookUpAt(ctx context.Context, voter netmap.NodeID, dial dialFunc, keys []netmap.Key) (replica.Entries, error) {
	conn, err := dial(ctx, voter)
	if err != nil {
		return nil, err
	}
	defer abort(conn)
	defer context.AfterFunc(ctx, func() { abort(conn) })()
	if err := host.WriteFrame(conn, maxRequest, partRequest{Keys: keys}); err != nil {
		return nil, err
	}
	var u update
	if err = host.ReadFrame(conn, maxUpdate, &u); err == nil && u.Problem != "" {
		err = errors.New(u.Problem)
	}
	return u.Entries, err
}
