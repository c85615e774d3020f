package usage

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"muster/node/feature"
	"muster/node/monitoring/usage/recorder"
	"muster/node/problems"
	"muster/offers/acl"
	"muster/offers/lib/recent"
	"muster/telemetry/workload"
)

// collector adds up the nodes' reports during one term.
type collector struct {
	cfg         Config
	term        *feature.Term
	checkpoints *feature.Table[checkpoint]
	placements  placements
	newPeak     chan struct{} // wakes runCheckpoints

	mu       sync.Mutex
	nodes    map[string]*nodeUsage       // by peer ID
	totals   map[string]workload.History // the sum of all nodes' days, by workload ID
	unstored map[string]time.Time        // since when a total has been newer than its checkpoint
}

// nodeUsage is what one node has reported.
type nodeUsage struct {
	days       map[string]workload.History
	contention map[string]workload.Contention
	time       int64 // of the latest report
	received   time.Time
	polled     time.Time
}

func newCollector(cfg Config, term *feature.Term) *collector {
	return &collector{
		cfg: cfg, term: term, checkpoints: feature.NewTable[checkpoint](term, Store),
		nodes: map[string]*nodeUsage{}, totals: map[string]workload.History{}, unstored: map[string]time.Time{},
		newPeak: make(chan struct{}, 1),
	}
}

// node requires c.mu.
func (c *collector) node(peer string) *nodeUsage {
	if c.nodes[peer] == nil {
		c.nodes[peer] = &nodeUsage{days: map[string]workload.History{}}
	}
	return c.nodes[peer]
}

// accept merges a report. It first deletes from it the workloads about which the sender may not speak.
func (c *collector) accept(ctx context.Context, peer string, r recorder.Report) error {
	if c.cfg.IsConfined(peer) {
		if err := c.dropForeign(ctx, peer, r); err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	n, now := c.node(peer), time.Now()
	for id, days := range r.Days {
		own, total := n.days[id], c.totals[id]
		before := total.Summary()
		for _, d := range days.Retained(now) {
			total.Add(own.Merge(d))
		}
		if len(c.newPeak) == 0 && total.Summary().NeedsMoreMemory(before.Day) {
			c.newPeak <- struct{}{} // cannot block, because all senders hold c.mu
		}
		if n.days[id], c.totals[id] = own, total; c.unstored[id].IsZero() {
			c.unstored[id] = now
		}
	}
	c.evict(n)
	maps.DeleteFunc(r.Contention, func(id string, _ workload.Contention) bool { return r.Days[id] == nil })
	n.contention, n.time, n.received = r.Contention, r.Time, now
	return nil
}

// evict limits a node's histories as the node itself does, in batches. A workload that no node has any more keeps
// only its checkpoint, as under a new leader. It requires c.mu.
func (c *collector) evict(n *nodeUsage) {
	if len(n.days) <= recorder.MaxWorkloads+recorder.MaxWorkloads/20 {
		return
	}
	lastActive := make(map[string]int64, len(n.days))
	for id, h := range n.days {
		lastActive[id] = h.Summary().To
	}
	ids := slices.SortedFunc(maps.Keys(n.days), func(a, b string) int { return cmp.Compare(lastActive[a], lastActive[b]) })
	kept := make(map[string]workload.History, recorder.MaxWorkloads)
	for _, id := range recent.Trim(ids, recorder.MaxWorkloads, acl.ConsumerOfID) {
		kept[id] = n.days[id]
		delete(lastActive, id)
	}
	n.days = kept
	nodes := slices.Collect(maps.Values(c.nodes))
	for id := range lastActive {
		if !slices.ContainsFunc(nodes, func(other *nodeUsage) bool { return other.days[id] != nil }) {
			delete(c.totals, id)
			delete(c.unstored, id)
		}
	}
}

// Nodes report memory peaks by themselves, so a reader needs to poll only to be current, and may skip nodes.
const (
	pollSize     = 64
	pollInterval = 2 * time.Second
	pollTimeout  = 2 * time.Second
)

// refresh polls the selected nodes and those that have not reported yet, least recently polled first.
func (c *collector) refresh(ctx context.Context, selects func(*nodeUsage) bool) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	var all sync.WaitGroup
	for peer, since := range c.choosePeers(selects) {
		all.Go(func() {
			request := feature.Request{Method: http.MethodGet, Path: fmt.Sprint(recorder.ReportPath, "?since=", since), Peer: peer}
			report, err := feature.Call[recorder.Report](ctx, c.cfg.Client, request, nil)
			if err == nil {
				err = c.accept(ctx, peer, report)
			}
			if err != nil { // its earlier reports still count
				c.cfg.Log.Debug("failed to poll the usage of services and jobs", "peer", peer, "err", err)
			}
		})
	}
	all.Wait()
}

// choosePeers returns the nodes to poll, with the times of their latest reports.
func (c *collector) choosePeers(selects func(*nodeUsage) bool) map[string]int64 {
	members := c.cfg.Members()
	c.mu.Lock()
	defer c.mu.Unlock()
	var due []string
	for _, m := range members {
		if n := c.node(m.Peer); m.Alive && time.Since(n.polled) >= pollInterval && (n.received.IsZero() || selects(n)) {
			due = append(due, m.Peer)
		}
	}
	slices.SortFunc(due, func(a, b string) int { return c.nodes[a].polled.Compare(c.nodes[b].polled) })
	chosen := map[string]int64{}
	for _, peer := range due[:min(len(due), pollSize)] {
		chosen[peer], c.nodes[peer].polled = c.nodes[peer].time, time.Now()
	}
	return chosen
}

func (c *collector) contention() (all []problems.Contention) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for peer, n := range c.nodes {
		if time.Since(n.received) < 3*recorder.ContentionInterval {
			for service, found := range n.contention {
				all = append(all, problems.Contention{Service: service, Peer: peer, Contention: found})
			}
		}
	}
	return all
}

// expire deletes the workloads that have no retained days, and the nodes that have no workloads.
func (c *collector) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	expired := func(_ string, h workload.History) bool { return len(h.Retained(time.Now())) == 0 }
	maps.DeleteFunc(c.totals, expired)
	maps.DeleteFunc(c.nodes, func(_ string, n *nodeUsage) bool {
		maps.DeleteFunc(n.days, expired)
		return len(n.days) == 0
	})
}
