package cli

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"muster/node/client"
)

// discoveryInterval is how often a Failover asks for the cluster's other nodes.
const discoveryInterval = time.Minute

// Failover chooses the node for a command that runs for a long time. It is safe for concurrent use.
type Failover struct {
	selected []*client.Client

	mu           sync.Mutex
	current      *client.Client
	discovered   []*client.Client
	discoveredAt time.Time
	turn         int
}

// NewFailover starts with the result of Connect. It also uses the other selected nodes, and those that may vote.
func NewFailover(c *cobra.Command, first *client.Client) *Failover {
	selected, fallbacks, err := selectedNodes(c)
	if err != nil { // the context has changed since Connect
		selected = []*client.Client{first}
	}
	return &Failover{selected: slices.Concat(selected, fallbacks), current: first}
}

// Current returns the node to use.
func (f *Failover) Current(ctx context.Context) *client.Client {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.discoveredAt) > discoveryInterval {
		f.discoveredAt = time.Now()
		if others, err := f.current.Others(ctx); err == nil { // the caller's request reports an unavailable node
			f.discovered = append(others, f.current)
		}
	}
	return f.current
}

// Skip moves on to the next node, unless that has happened since failed was current.
func (f *Failover) Skip(failed *client.Client) {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := slices.Concat(f.selected, f.discovered)
	for range all {
		if f.current.Address() == failed.Address() {
			f.turn++
			f.current = all[f.turn%len(all)]
		}
	}
}

// Reconnect returns the node on which to repeat a failed request. That is the same node unless another one responds.
func Reconnect(c *cobra.Command, failed *client.Client) *client.Client {
	selected, fallbacks, err := selectedNodes(c)
	if err != nil || len(selected)+len(fallbacks) == 1 { // the repeated request reports its own error
		return failed
	}
	all := slices.Concat(selected, fallbacks)
	if !slices.ContainsFunc(all, func(n *client.Client) bool { return n.Address() == failed.Address() }) {
		return failed // the user has switched to another context
	}
	return cmp.Or(fastestResponsive(c.Context(), all), failed)
}
