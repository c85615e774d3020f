package client

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
)

const refreshInterval = 10 * time.Second

// ClusterConfig configures a Cluster.
type ClusterConfig struct {
	// Nodes are the nodes that the user has named. There must be at least one. They always stay in the list.
	Nodes []*Client
	// Learn adds the addresses that the cluster reports. They get the credentials of the node that has reported them.
	Learn bool
	// Saved is the state of an earlier Cluster with the same Nodes.
	Saved ClusterState

	OnChange func(ClusterState)                        // called when the state has changed; may be nil
	OnSwitch func(failed, next *Client, reason string) // called when a node is replaced; may be nil
}

// ClusterState is what a Cluster has found out. A program can save it for its next run.
type ClusterState struct {
	Current string   // URL of the node that has worked last
	Learned []string // URLs that the cluster has reported, without those of ClusterConfig.Nodes
}

// Cluster is the list of ways to reach one cluster, and the choice of the node to use. It only probes nodes, and never
// sends or repeats a caller's request. It is safe for concurrent use.
type Cluster struct {
	cfg      ClusterConfig
	notifyMu sync.Mutex // keeps the calls of OnChange in order

	mu         sync.Mutex
	learning   bool
	learned    []*Client
	current    *Client
	freshUntil time.Time // when the list is due for a refresh
	authorized bool      // some node has accepted the credentials
	clusterID  string    // identifies the cluster if there is no certificate to do so; may be empty
}

// NewCluster returns a Cluster. It does not connect until it is first used.
func NewCluster(cfg ClusterConfig) (*Cluster, error) {
	if len(cfg.Nodes) == 0 {
		return nil, errors.New("no node address given")
	}
	first := cfg.Nodes[0]
	var hosts []string
	for _, address := range cfg.Saved.Learned {
		u, err := url.Parse(address)
		if err != nil || u.Host == "" {
			return nil, fmt.Errorf("saved address %q: expecting a URL", address)
		}
		if u.Scheme == first.base.Scheme {
			hosts = append(hosts, u.Host)
		}
	}

	c := &Cluster{cfg: cfg, learning: cfg.Learn, current: first}
	c.setLearned(first.atEach(hosts))
	for _, node := range c.all() {
		if node.Address() == cfg.Saved.Current {
			c.current = node
		}
	}
	return c, nil
}

// Current returns the node to use.
func (c *Cluster) Current() *Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.current
}

// State returns the current node and the learned addresses.
func (c *Cluster) State() ClusterState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state()
}

// StartLearning has the effect of ClusterConfig.Learn from now on.
func (c *Cluster) StartLearning() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.learning = true
}

// Close closes idle connections.
func (c *Cluster) Close() {
	for _, node := range c.cfg.Nodes { // the learned nodes share their transports
		node.Close()
	}
}

// Refresh requests the list from the current node. It does nothing if the list is recent, or if c does not learn.
func (c *Cluster) Refresh(ctx context.Context) error {
	c.mu.Lock()
	node := c.current
	due := c.learning && !time.Now().Before(c.freshUntil)
	c.mu.Unlock()
	if !due {
		return nil
	}

	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	list, err := node.endpoints(limited)
	if wasRemoved(err) {
		_, err = c.replace(ctx, node, c.searchOthers(node), reasonRemoved)
		return err
	}
	if err != nil {
		return fmt.Errorf("request the cluster's addresses: %w", err)
	}
	_, err = c.use(ctx, node, candidate{node: node, list: list, hasList: true}, "")
	return err
}

// RefreshNow is like Refresh, but also replaces a recent list. It is for a caller that has changed the cluster's nodes.
func (c *Cluster) RefreshNow(ctx context.Context) error {
	c.mu.Lock()
	c.freshUntil = time.Time{}
	c.mu.Unlock()
	return c.Refresh(ctx)
}

// Follow keeps the list current until ctx is canceled. It replaces a node that has failed, even while the caller sends
// no requests, because all nodes in a stale list may be gone by the time that it does.
func (c *Cluster) Follow(ctx context.Context) {
	for backoff.Sleep(ctx, refreshInterval) {
		node := c.Current()
		if c.Refresh(ctx) != nil {
			(&monitor{cluster: c, node: node}).check(ctx)
		}
	}
}

// adopt makes next the current node and stores its list, unless another caller has already replaced from. It returns
// false if the list no longer contains next. The current node is then an untested one from that list.
func (c *Cluster) adopt(from *Client, next candidate, reason string) (listed bool) {
	c.notifyMu.Lock()
	defer c.notifyMu.Unlock()
	c.mu.Lock()
	if c.current != from {
		c.mu.Unlock()
		return true
	}
	before := c.state()
	c.current = next.node
	if next.hasList {
		c.authorized = true
		c.learn(next.list)
	}
	listed = indexOf(c.all(), next.node) >= 0
	if !listed {
		c.current = next.list[0]
		reason = reasonUnlisted
	}
	current, after := c.current, c.state()
	c.mu.Unlock()

	if c.cfg.OnSwitch != nil && after.Current != before.Current {
		c.cfg.OnSwitch(from, current, reason)
	}
	if c.cfg.OnChange != nil && (after.Current != before.Current || !slices.Equal(after.Learned, before.Learned)) {
		c.cfg.OnChange(after)
	}
	return listed
}

// learn replaces the learned addresses. It does not merge them, because a node that is missing from the new list may be
// a worker now. The caller holds c.mu.
func (c *Cluster) learn(list []*Client) {
	if !c.learning {
		return
	}
	c.freshUntil = time.Now().Add(refreshInterval / 2) // so that it is due in Follow's next round
	if len(list) > 0 {                                 // a worker that has just started knows no addresses yet
		c.setLearned(list)
	}
}

func (c *Cluster) setLearned(nodes []*Client) {
	c.learned = slices.DeleteFunc(slices.Clone(nodes), func(n *Client) bool { return indexOf(c.cfg.Nodes, n) >= 0 })
	for _, node := range c.learned {
		node.dialer.requireVoter(node.base.Host)
	}
}

// all returns the named and the learned nodes. The caller holds c.mu.
func (c *Cluster) all() []*Client { return slices.Concat(c.cfg.Nodes, c.learned) }

// state is State for a caller that holds c.mu.
func (c *Cluster) state() ClusterState {
	s := ClusterState{Current: c.current.Address()}
	for _, node := range c.learned {
		s.Learned = append(s.Learned, node.Address())
	}
	return s
}

// others returns all nodes but one. The list starts after that node, so that repeated failures reach every node.
func (c *Cluster) others(node *Client) []*Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := c.all()
	i := indexOf(all, node)
	if i < 0 {
		return all
	}
	return slices.Concat(all[i+1:], all[:i])
}
