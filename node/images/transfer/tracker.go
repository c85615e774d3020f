package transfer

import (
	"bytes"
	"context"
	"crypto/sha256"
	"slices"
	"sync"
	"time"

	"muster/isolate/image/blob"
)

const (
	cellSize     = 32 // maximum number of nodes that share a tracker, or that a node queries at once
	fanOut       = 3  // number of nodes that stream from one node, if none fails
	maxTrackers  = 8  // number of trackers that a node tries before it acts alone
	maxSources   = 64 // length limit of a tracker's response
	maxQueues    = 1024
	queueExpiry  = time.Hour
	probeTimeout = 3 * time.Second
)

// claim adds the requester to the queue for a blob.
type claim struct {
	Key   blob.Key `json:"key"`
	Site  string   `json:"site"`
	Wide  bool     `json:"wide,omitempty"`  // the queue is for the whole site and not for one cell
	Retry bool     `json:"retry,omitempty"` // the requester keeps its place in the queue
}

// tracker holds a queue of nodes for each blob. A node streams only from nodes that are ahead of it, so the first one
// downloads over the uplink and no two nodes wait for each other. Losing this state costs at most another download.
type tracker struct {
	mu     sync.Mutex
	queues map[claim]*queue // by claim without Retry
}

type queue struct {
	probe sync.Once
	nodes []string
	used  time.Time
}

func (t *tracker) queueFor(c claim) *queue {
	c.Retry = false
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.queues[c]
	if q == nil || time.Since(q.used) > queueExpiry {
		if t.queues == nil {
			t.queues = map[claim]*queue{}
		}
		if len(t.queues) >= maxQueues {
			t.evictOldest()
		}
		q = &queue{}
		t.queues[c] = q
	}
	q.used = time.Now()
	return q
}

func (t *tracker) evictOldest() {
	var oldest claim
	for c, q := range t.queues {
		if other := t.queues[oldest]; other == nil || q.used.Before(other.used) {
			oldest = c
		}
	}
	delete(t.queues, oldest)
}

// join adds a node to a queue, and returns the nodes ahead of it, starting with its parent in a tree.
func (t *tracker) join(q *queue, peer string, keepPlace bool) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	place := slices.Index(q.nodes, peer)
	if place < 0 || !keepPlace {
		q.nodes = append(slices.DeleteFunc(q.nodes, func(p string) bool { return p == peer }), peer)
		place = len(q.nodes) - 1
	}
	parent := max(place-1, 0) / fanOut
	ahead := slices.Concat(q.nodes[parent:place], q.nodes[:parent])
	return ahead[:min(len(ahead), maxSources)]
}

// serveClaim acts as the tracker. A new queue starts with the nodes that already have the blob.
func (t *Transfers) serveClaim(ctx context.Context, peer string, c claim) []string {
	if !c.Key.Valid() || len(c.Site) > 1024 {
		return nil
	}
	q := t.tracker.queueFor(c)
	q.probe.Do(func() {
		if t.canSupply(c.Key) {
			t.tracker.join(q, t.cfg.Self, true)
		}
		t.queryCell(ctx, func(ctx context.Context, other string) {
			if has := false; t.call(ctx, other, request{Has: c.Key}, &has) == nil && has {
				t.tracker.join(q, other, true)
			}
		}, probeTimeout)
	})
	return t.tracker.join(q, peer, c.Retry)
}

// queryCell calls query concurrently for the other nodes of this node's cell.
func (t *Transfers) queryCell(ctx context.Context, query func(context.Context, string), timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, peers := t.cfg.Network.Site()
	var wg sync.WaitGroup
	for _, peer := range cellOf(t.cfg.Self, peers) {
		if peer != t.cfg.Self && !t.isDown(peer) {
			wg.Go(func() { query(ctx, peer) })
		}
	}
	wg.Wait()
}

// cellOf splits a site into cells of equal size, and returns the one that includes self.
func cellOf(self string, peers []string) []string {
	all := append(slices.Clone(peers), self)
	slices.Sort(all)
	cells := (len(all) + cellSize - 1) / cellSize
	size := (len(all) + cells - 1) / cells
	first := slices.Index(all, self) / size * size
	return all[first:min(first+size, len(all))]
}

// Rank orders nodes by rendezvous hashing. All nodes compute the same order for a seed, and the order of two nodes does
// not depend on the others.
func Rank(seed string, nodes []string) []string {
	scores := make(map[string][]byte, len(nodes))
	for _, n := range nodes {
		sum := sha256.Sum256([]byte(seed + " " + n))
		scores[n] = sum[:]
	}
	return slices.SortedFunc(slices.Values(nodes), func(a, b string) int { return bytes.Compare(scores[a], scores[b]) })
}

// nextSource returns the node to stream a blob from, or "" if this node must use the image registry.
func (t *Transfers) nextSource(
	ctx context.Context, k blob.Key, retry bool, holders []string, failed map[string]bool,
) (peer string, outside bool) {
	site, peers := t.cfg.Network.Site()
	usable := func(p string) bool { return !failed[p] && !t.isDown(p) }
	if len(peers) > 0 {
		c, cell := claim{Key: k, Site: site, Retry: retry}, cellOf(t.cfg.Self, peers)
		ahead := t.claim(ctx, c, Rank("", cell)) // one tracker for all blobs, which needs the fewest connections
		trackers := t.cfg.Network.SiteTrackers()
		if len(trackers) == 0 && len(cell) <= len(peers) {
			trackers = append(slices.Clone(peers), t.cfg.Self)
		}
		if !slices.ContainsFunc(ahead, usable) && len(trackers) > 0 {
			c.Wide = true
			ahead = t.claim(ctx, c, Rank(string(k), trackers))
		}
		if i := slices.IndexFunc(ahead, usable); i >= 0 {
			return ahead[i], false
		}
	}
	for _, h := range t.cfg.Network.Nearest(holders) {
		if !failed[h] {
			return h, !slices.Contains(peers, h)
		}
	}
	return "", false
}

// claim sends c to the first tracker that responds, and returns the nodes that are ahead of this one.
func (t *Transfers) claim(ctx context.Context, c claim, trackers []string) (ahead []string) {
	trackers = slices.DeleteFunc(trackers, t.isDown)
	for _, peer := range trackers[:min(len(trackers), maxTrackers)] {
		if peer == t.cfg.Self {
			return t.serveClaim(context.WithoutCancel(ctx), peer, c) // other nodes depend on the probe
		}
		if t.call(ctx, peer, request{Claim: &c}, &ahead) == nil {
			return ahead
		}
	}
	return nil
}
