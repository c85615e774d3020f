package network

import (
	"maps"
	"time"

	"muster/node/netmap"
	"muster/node/netmap/mapdelay"
	"muster/node/network/replica"
)

// Each new version of the whole map costs its node time in proportion to the map's size: the node copies the changed
// services, and writes the file and the rules. A voter that runs no tasks has no clients for the instances of a large
// service. It therefore collects their changes for a time that is in proportion to that size too.

const batchTimePerEntry = 200 * time.Microsecond

// batchTime returns how long a node may collect changes to a map.
func batchTime(r *receivedMap) time.Duration {
	return min(time.Duration(r.table.Len())*batchTimePerEntry, mapdelay.For(len(r.m.Nodes)).DeferrableInterval)
}

// mayBatch reports whether the node can apply u later.
func (f *Follower) mayBatch(r *receivedMap, u update) bool {
	hasWholeLargeMap := r.state == mapPublished && r.m.Scope == nil && len(r.m.Nodes) > wholeMapNodes
	changesOnlyEntries := len(u.Reset) == 0 && u.SignedEntry == nil && u.Problem == "" && r.problem == nil
	if !f.RunsNoTasks || f.Ingress || !hasWholeLargeMap || !changesOnlyEntries {
		return false
	}
	for key := range u.Entries {
		s := r.m.Services[replica.ServiceOfBackend(key)]
		if s == nil || len(s.Backends) <= netmap.CellSize {
			return false
		}
		// The node itself forwards published ports. If it becomes the leader, ingress nodes get its copy
		// before the agents have re-registered.
		if len(s.Published) > 0 || len(s.Routes) > 0 || s.Kubernetes {
			return false
		}
	}
	return true
}

func (f *Follower) addToBatch(r *receivedMap, entries replica.Entries) {
	if r.batchDue == nil {
		r.batchDue = time.After(batchTime(r))
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	if f.batch == nil {
		f.batch = replica.Entries{}
	}
	maps.Copy(f.batch, entries)
}

// applyBatch applies the collected changes to r, and publishes the result.
func (f *Follower) applyBatch(r *receivedMap) error {
	if r.batchDue == nil {
		return nil
	}
	r.batchDue = nil
	_, err := r.apply(update{Entries: f.batch}) // only this goroutine changes the batch
	if err == nil {
		f.setReplica(r.m, r.table)
	}

	// Clear the batch last, so that newestMap misses nothing.
	f.mu.Lock()
	defer f.mu.Unlock()
	f.batch = nil
	return err
}

// newestMap returns the leader's map including the collected changes. A new leader starts from it.
func (f *Follower) newestMap() *netmap.Map {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.Local.FromLeader()
	if f.batch == nil {
		return m
	}
	newest, err := replica.Apply(m, f.batch)
	if err != nil { // applyBatch reports it
		return m
	}
	return newest
}
