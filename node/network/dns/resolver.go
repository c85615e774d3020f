package dns

import (
	"context"
	"iter"
	"maps"
	"sync"
	"time"

	"muster/node/network/dns/record"
)

// maxTasksInSnapshot is the largest number of tasks for which Snapshot returns records. It keeps the result within a
// few megabytes.
const maxTasksInSnapshot = 1000

// Voters gives a node access to the Raft voters, which build the DNS records for the whole cluster.
type Voters interface {
	// BuildsRecords reports whether this node builds the records itself, as a voter does. It does not block.
	BuildsRecords() bool
	// Self describes this node. It does not block.
	Self() Client
	// Lookup requests the entry of a canonical name from a voter.
	Lookup(ctx context.Context, name string, c Client) (record.Entry, error)
}

// Resolver resolves .mesos names. On a voter, it builds the records locally. On any other node, it requests each name
// from a voter and caches the result, so that the node's work does not grow with the cluster. If no voter responds,
// cached entries are used regardless of their age.
type Resolver struct {
	book   *RecordCache
	voters Voters
	cache  *record.Cache
}

// NewResolver returns a resolver with an empty cache.
func NewResolver(book *RecordCache, voters Voters) *Resolver {
	r := &Resolver{book: book, voters: voters}
	r.cache = record.NewCache(r.fetch)
	return r
}

// RecordCache returns the cache of locally built records. Querying it makes this node replicate the leader's view.
func (r *Resolver) RecordCache() *RecordCache { return r.book }

// Run runs the book and fetches the names that queries request, until ctx is done.
func (r *Resolver) Run(ctx context.Context) error {
	var all sync.WaitGroup
	defer all.Wait()
	all.Go(func() { r.cache.Run(ctx) })
	return r.book.Run(ctx)
}

// Lookup returns the entry of a name, which must not be modified.
func (r *Resolver) Lookup(ctx context.Context, name string) (record.Entry, error) {
	if r.voters.BuildsRecords() {
		return r.book.Lookup(ctx, name, r.voters.Self())
	}
	return r.cache.Lookup(ctx, name)
}

// IsLive reports whether Lookup can be expected to return current entries.
func (r *Resolver) IsLive() bool { return r.book.source.HasLeader() }

// Snapshot returns the entries of all names, as of the last refresh. It returns nil if this node does not build the
// records itself, if they are missing or incomplete, or if the cluster has too many tasks.
func (r *Resolver) Snapshot() map[string]record.Entry {
	zone := r.book.current()
	if zone.index == nil || !r.voters.BuildsRecords() || zone.cluster.isRecovering() {
		return nil
	}
	tasks := len(zone.cluster.AwaitedTasks)
	for run := range zone.cluster.View.TaskRuns() {
		tasks += len(run)
	}
	if tasks > maxTasksInSnapshot {
		return nil
	}
	all, self, entries := Build(zone.cluster), r.voters.Self(), map[string]record.Entry{}
	for _, names := range []iter.Seq[string]{maps.Keys(all.hosts), maps.Keys(all.services), maps.Keys(all.ancestors)} {
		for name := range names {
			e := recordSets{all}.entry(name, self)
			e.Age = time.Since(zone.at)
			entries[name] = e
		}
	}
	return entries
}

func (r *Resolver) fetch(ctx context.Context, name string) (record.Entry, error) {
	return r.voters.Lookup(ctx, name, r.voters.Self())
}
