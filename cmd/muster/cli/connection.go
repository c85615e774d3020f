package cli

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
)

const (
	repeatLimit       = 15 * time.Second // how long requests are repeated during one outage
	discoveryInterval = time.Minute      // between two requests for the cluster's other nodes
	maxDiscovered     = 8
)

// connection is the transport of a command's client. It sends each request to the current node, replaces a node that
// fails, and repeats a failed request if that is safe.
type connection struct {
	cmd            *cobra.Command
	first          *client.Client    // the node that the command has selected
	selected       []*client.Client  // the nodes of the flags or the context; nil for a command about one node
	direct         http.RoundTripper // for other addresses, such as that of an agent
	hasCredentials bool

	established atomic.Bool // a node has responded; until then, a failure means that the address is wrong
	waiting     atomic.Bool // the command runs for a long time
	anyNode     atomic.Bool // see UseAnyNode

	mu           sync.Mutex
	current      *client.Client
	discovered   []*client.Client
	discoveredAt time.Time
	failingSince time.Time
	identified   bool   // the first node has been asked for clusterID
	clusterID    string // empty with TLS, or if that node did not report it
}

type connectionKey struct{}

// connectionOf returns the connection of a command's context, or nil.
func connectionOf(ctx context.Context) *connection {
	conn, _ := ctx.Value(connectionKey{}).(*connection)
	return conn
}

// newConnection returns a client that starts at first. It adds the connection to the command's context, for Await.
func newConnection(c *cobra.Command, first *client.Client, selected []*client.Client, cfg client.Config) (*client.Client, error) {
	if strings.Contains(first.Address(), "@") { // the credentials in a URL are for only that address
		return first, nil
	}
	conn := &connection{
		cmd: c, first: first, current: first, selected: selected, hasCredentials: cfg.Token+cfg.Principal != "",
	}
	addCredentialChecks := cfg.WrapTransport
	cfg.Address, cfg.Patience = first.Address(), 0 // the client of each node probes that node
	cfg.WrapTransport = func(next http.RoundTripper) http.RoundTripper {
		conn.direct = addCredentialChecks(next)
		return conn
	}
	c.SetContext(context.WithValue(c.Context(), connectionKey{}, conn))
	return client.New(cfg)
}

// UseAnyNode lets every request of a connected command go to any member that may vote, even without TLS.
func UseAnyNode(c *cobra.Command) {
	if conn := connectionOf(c.Context()); conn != nil {
		conn.anyNode.Store(true)
		conn.waiting.Store(true)
	}
}

// CurrentAddress returns the URL of the node that a result of Connect uses now.
func CurrentAddress(c *cobra.Command, nodes *client.Client) string {
	if conn := connectionOf(c.Context()); conn != nil {
		conn.mu.Lock()
		defer conn.mu.Unlock()
		return conn.current.Address()
	}
	return nodes.Address()
}

func (c *connection) RoundTrip(r *http.Request) (response *http.Response, err error) {
	ctx := r.Context()
	if !strings.HasPrefix(c.first.Address()+"/", r.URL.Scheme+"://"+r.URL.Host+"/") {
		return c.direct.RoundTrip(r)
	}
	if concernsReceiver(r.URL) && !c.anyNode.Load() {
		return c.send(c.first, r)
	}
	err = new(Wait).loop(ctx, func() (bool, error) {
		node := c.node(ctx)
		response, err = c.send(node, r)
		if ctx.Err() != nil || !c.established.Load() {
			return true, err
		}
		rejection, replaced := unavailableMessage(response), false
		if err != nil || c.waiting.Load() && lacksLeader(rejection) {
			replaced = c.replace(ctx, node, err == nil)
		}
		repeat := isRepeatable(r, err, rejection) || replaced && lacksLeader(rejection) && isRead(r)
		if outage := c.recordOutage(repeat); !repeat || outage > repeatLimit {
			return true, err
		}
		if r = r.Clone(ctx); r.GetBody != nil {
			r.Body, err = r.GetBody()
			return err != nil, err
		}
		return false, nil
	})
	if err != nil {
		return nil, err
	}
	return response, nil
}

func (c *connection) send(node *client.Client, r *http.Request) (*http.Response, error) {
	response, err := node.Forward(r)
	if err == nil {
		c.established.Store(true)
	}
	return response, err
}

// recordOutage returns for how long requests have been failing. The limit applies to the outage instead of each request,
// so that a command with many optional requests does not wait for each one.
func (c *connection) recordOutage(failed bool) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !failed {
		c.failingSince = time.Time{}
		return 0
	}
	c.failingSince = cmp.Or(c.failingSince, time.Now())
	return time.Since(c.failingSince)
}

// node returns the current node. A waiting command first asks that node for the others, while it still responds.
// Credentials go to such a node only over TLS, because another machine could have its address by the time it is used.
func (c *connection) node(ctx context.Context) *client.Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	usesTLS := strings.HasPrefix(c.current.Address(), "https:")
	discovers := (!c.hasCredentials || usesTLS || c.anyNode.Load()) && c.selected != nil && c.waiting.Load()
	if !usesTLS && !c.identified && (discovers || len(c.selected) > 1) {
		c.identified, c.clusterID = true, clusterIDOf(ctx, c.current)
	}
	if discovers && time.Since(c.discoveredAt) > discoveryInterval {
		c.discoveredAt = time.Now()
		if others, err := c.current.Others(ctx); err == nil { // the caller's request reports an unavailable node
			c.discovered = append(others[:min(len(others), maxDiscovered)], c.current)
		}
	}
	return c.current
}

// clusterIDOf returns "" if the node fails, which the caller's request then reports.
func clusterIDOf(ctx context.Context, node *client.Client) string {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var view apitypes.NodesView
	_ = node.GetJSON(ctx, "/muster/v1/nodes", &view)
	return view.ClusterID
}

// replace switches from a failed node to one of the same cluster that responds and accepts the credentials, and reports
// whether there is one. Root's token, for example, is valid only on its own node.
func (c *connection) replace(ctx context.Context, failed *client.Client, needsLeader bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current != failed { // another request has replaced it
		return true
	}
	others := slices.DeleteFunc(slices.Concat(c.selected, c.discovered), func(n *client.Client) bool {
		return n.Address() == failed.Address()
	})
	next := fastestResponsive(ctx, others, func(ctx context.Context, n *client.Client) error {
		var view apitypes.NodesView
		switch err := n.GetJSON(ctx, "/muster/v1/nodes", &view); {
		case err != nil:
			return err
		case c.clusterID != "" && view.ClusterID != c.clusterID:
			return errors.New("it belongs to another cluster")
		case needsLeader && view.Leader == "":
			return errors.New("it knows no leader")
		}
		return nil
	})
	if next != nil {
		problem := "does not respond"
		if needsLeader {
			problem = "cannot reach the leader"
		}
		output.Notef(c.cmd, "muster: %s %s; using %s", failed.Address(), problem, next.Address())
		c.current = next
	}
	return next != nil
}

// CloseIdleConnections implements client.Client.Close.
func (c *connection) CloseIdleConnections() {
	c.first.Close()
	(&http.Client{Transport: c.direct}).CloseIdleConnections()
}
