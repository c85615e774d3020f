package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

const (
	currentHeadStart = time.Second      // how long Probe waits for the current node before it also tries the others
	connectTimeout   = 10 * time.Second // for each request of Probe, whose caller has no node to stay with
	probeTimeout     = 5 * time.Second  // for every other probe
)

// The reasons that ClusterConfig.OnSwitch receives.
const (
	reasonUnresponsive = "does not respond"
	reasonLeaderless   = "cannot reach the leader"
	reasonRemoved      = "was removed from the cluster"
	reasonUnlisted     = "is no longer one of the cluster's addresses"
)

// reasonFor returns the reason to leave a node whose probe has failed with err.
func reasonFor(err error) string {
	if wasRemoved(err) {
		return reasonRemoved
	}
	return reasonUnresponsive
}

// UnreachableError reports that none of a Cluster's addresses is usable. It wraps ErrDisconnected.
type UnreachableError struct {
	Addresses []string // the URLs that were tried
	Errors    []error  // the error for each address
}

func (e *UnreachableError) Error() string {
	var text strings.Builder
	fmt.Fprintf(&text, "none of the cluster's %d addresses responded:", len(e.Addresses))
	for i, address := range e.Addresses {
		fmt.Fprintf(&text, "\n  %s: %v", address, e.Errors[i])
	}
	return text.String()
}

// Unwrap returns ErrDisconnected.
func (e *UnreachableError) Unwrap() error { return ErrDisconnected }

// candidate is a node that has responded to a probe.
type candidate struct {
	node     *Client
	list     []*Client
	hasList  bool  // the node has reported its list, which may be empty
	firstErr error // the result of the first node in the search
	took     time.Duration
}

// search describes which node find looks for.
type search struct {
	nodes      []*Client
	headStart  time.Duration // of the first node
	timeout    time.Duration // for each node
	needLeader bool
}

// Connect is like Probe, but saves the round trip if there is only one address to choose from.
func (c *Cluster) Connect(ctx context.Context) (*Client, error) {
	if current := c.Current(); len(c.others(current)) == 0 {
		return current, nil
	}
	return c.Probe(ctx)
}

// Probe finds a node that responds, makes it the current one and returns it. It prefers the current node. The probe
// also refreshes the list.
func (c *Cluster) Probe(ctx context.Context) (*Client, error) {
	current := c.Current()
	next, err := c.find(ctx, c.searchAll(current))
	if err != nil {
		return nil, err
	}
	return c.use(ctx, current, next, reasonFor(next.firstErr))
}

// Replace switches from a node that has failed to another one, and returns it. If it returns an error, no other node
// is usable and the current node remains.
func (c *Cluster) Replace(ctx context.Context, failed *Client) (*Client, error) {
	return c.replace(ctx, failed, c.searchOthers(failed), reasonUnresponsive)
}

// ReplaceLeaderless is like Replace, but accepts only a node that knows the leader.
func (c *Cluster) ReplaceLeaderless(ctx context.Context, failed *Client) (*Client, error) {
	s := c.searchOthers(failed)
	s.needLeader = true
	return c.replace(ctx, failed, s, reasonLeaderless)
}

func (c *Cluster) replace(ctx context.Context, failed *Client, s search, reason string) (*Client, error) {
	if current := c.Current(); current != failed { // another caller has replaced it
		return current, nil
	}
	next, err := c.find(ctx, s)
	if err != nil {
		return nil, err
	}
	return c.use(ctx, failed, next, reason)
}

func (c *Cluster) searchAll(first *Client) search {
	return search{nodes: slices.Insert(c.others(first), 0, first), headStart: currentHeadStart, timeout: connectTimeout}
}

func (c *Cluster) searchOthers(failed *Client) search {
	return search{nodes: c.others(failed), headStart: stagger, timeout: probeTimeout}
}

// use switches from one node to the next, and returns the current node. A node that omits itself from its own list has
// been demoted or removed, so use continues with one from that list.
func (c *Cluster) use(ctx context.Context, from *Client, next candidate, reason string) (*Client, error) {
	c.identify(ctx, next.node)
	if c.adopt(from, next, reason) {
		return c.Current(), nil
	}
	untested := c.Current()
	next, err := c.find(ctx, c.searchAll(untested))
	if err != nil {
		return nil, err
	}
	c.adopt(untested, next, reasonUnresponsive)
	return c.Current(), nil
}

// find returns the first node that passes a probe.
func (c *Cluster) find(ctx context.Context, s search) (candidate, error) {
	found := make([]candidate, len(s.nodes))
	winner, errs := race(ctx, len(s.nodes), s.headStart, func(ctx context.Context, i int) (err error) {
		ctx, cancel := context.WithTimeoutCause(ctx, s.timeout, fmt.Errorf("no response within %v", s.timeout))
		defer cancel()
		began := time.Now()
		found[i], err = c.probe(ctx, s.nodes[i], s.needLeader)
		found[i].took = time.Since(began)
		return err
	})
	if winner >= 0 {
		found[winner].firstErr = errs[0]
		return found[winner], nil
	}
	if ctx.Err() != nil {
		return candidate{}, context.Cause(ctx)
	}

	// If no node has ever accepted the credentials, the caller's own request reports that best. Otherwise the node that
	// rejects them is the wrong one: root's token, for example, is valid only on its own node.
	c.mu.Lock()
	authorized := c.authorized
	c.mu.Unlock()
	if i := slices.IndexFunc(errs, rejectsCredentials); i >= 0 && !authorized {
		return candidate{node: s.nodes[i]}, nil
	}
	unreachable := &UnreachableError{Errors: errs}
	for _, node := range s.nodes {
		unreachable.Addresses = append(unreachable.Addresses, node.base.Redacted())
	}
	return candidate{}, unreachable
}

func rejectsCredentials(err error) bool {
	return hasStatus(err, http.StatusUnauthorized, http.StatusForbidden)
}

// wasRemoved reports whether a request for the list has reached a node that is no longer a member.
func wasRemoved(err error) bool { return hasStatus(err, http.StatusGone) }

// probe checks that a node responds, accepts the credentials and belongs to the cluster.
func (c *Cluster) probe(ctx context.Context, node *Client, needLeader bool) (candidate, error) {
	c.mu.Lock()
	clusterID := c.clusterID
	c.mu.Unlock()
	if clusterID != "" || needLeader {
		var view nodesView
		if err := node.GetJSON(ctx, nodesPath, &view); err != nil {
			return candidate{}, err
		}
		if clusterID != "" && view.ClusterID != clusterID {
			return candidate{}, errors.New("it belongs to another cluster")
		}
		if needLeader && view.Leader == "" {
			return candidate{}, errors.New("it knows no leader")
		}
	}

	list, err := node.endpoints(ctx)
	switch {
	case err == nil:
		return candidate{node: node, list: list, hasList: true}, nil
	case errors.Is(err, ErrDisconnected), rejectsCredentials(err), wasRemoved(err), ctx.Err() != nil:
		return candidate{}, err
	}
	// Mesos and `muster framework proxy` have no list.
	body, err := node.Download(ctx, healthPath)
	if err != nil {
		return candidate{}, err
	}
	return candidate{node: node}, body.Close()
}

// identify records the cluster's ID if node does not use TLS, so that probe can recognize another cluster.
func (c *Cluster) identify(ctx context.Context, node *Client) {
	c.mu.Lock()
	known := c.clusterID != ""
	c.mu.Unlock()
	if known || node.base.Scheme == "https" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var view nodesView
	if node.GetJSON(ctx, nodesPath, &view) != nil {
		return // the next refresh tries again, and the caller's request reports a node that has failed
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clusterID = view.ClusterID
}
