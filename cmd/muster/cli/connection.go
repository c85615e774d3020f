package cli

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/users"
)

const repeatLimit = 15 * time.Second // how long requests are repeated during one outage

// connection is the transport of a command's client. It sends each request to the cluster's current node, has a node
// that fails replaced, and repeats a failed request if that is safe.
type connection struct {
	cmd     *cobra.Command
	cluster *client.Cluster
	first   *client.Client    // the node that the command has started with
	named   []*client.Client  // the nodes of the flags or the context; nil for a command about one node
	direct  http.RoundTripper // for other addresses, such as that of an agent

	hasCredentials bool
	verifiesNodes  bool // all nodes use TLS
	savesAddresses bool // the context stores the cluster's addresses

	established  atomic.Bool // a node has responded; until then, a failure means that the address is wrong
	waiting      atomic.Bool // the command runs for a long time
	anyNode      atomic.Bool // see UseAnyNode
	soughtLeader atomic.Bool // the command has looked for a node that knows the leader

	omitUnknownFields atomic.Bool // see OmitUnknownFieldWarnings

	identity atomic.Pointer[users.Identity] // nil until Identity has requested it

	subscriptions sync.Map // by stream ID, the context that client.Cluster.Monitor has returned
	noteReceiver  sync.Once

	mu            sync.Mutex
	failingSince  time.Time
	stopFollowing context.CancelFunc // nil unless the list of addresses is being refreshed
}

type connectionKey struct{}

// connectionOf returns the connection of a command's context, or nil.
func connectionOf(ctx context.Context) *connection {
	conn, _ := ctx.Value(connectionKey{}).(*connection)
	return conn
}

func newConnection(c *cobra.Command, cluster *client.Cluster, cfg client.Config) *connection {
	return &connection{cmd: c, cluster: cluster, first: cluster.Current(), hasCredentials: cfg.Token+cfg.Principal != ""}
}

// client returns a client that uses the connection. It adds the connection to the command's context, for Await.
func (c *connection) client(cfg client.Config) (*client.Client, error) {
	if strings.Contains(c.first.Address(), "@") { // the credentials in a URL are for only that address
		return c.first, nil
	}
	addCredentialChecks := cfg.WrapTransport
	cfg.Address = c.first.Address()
	cfg.Patience = 0 // the client of each node probes that node
	cfg.WrapTransport = func(next http.RoundTripper) http.RoundTripper {
		c.direct = addCredentialChecks(next)
		return c
	}
	nodes, err := client.New(cfg)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(c.cmd.Context(), nodes.Close)
	c.cmd.SetContext(context.WithValue(c.cmd.Context(), connectionKey{}, c))
	return nodes, nil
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
		return conn.cluster.Current().Address()
	}
	return nodes.Address()
}

// RefreshAddresses updates the context's addresses after a command has changed which nodes serve clients.
func RefreshAddresses(c *cobra.Command) error {
	if conn := connectionOf(c.Context()); conn != nil {
		return conn.cluster.RefreshNow(c.Context())
	}
	return nil
}

func (c *connection) RoundTrip(r *http.Request) (response *http.Response, err error) {
	if err := checkDryRun(c.cmd, r); err != nil {
		return nil, err
	}

	ctx := r.Context()
	if !strings.HasPrefix(c.first.Address()+"/", r.URL.Scheme+"://"+r.URL.Host+"/") {
		return c.direct.RoundTrip(r)
	}
	if isSchedulerCall(r) {
		c.waiting.Store(true)
	}
	defer c.follow(ctx)()
	if receiver, ok := ctx.Value(receiverKey{}).(*client.Client); ok && concernsReceiver(r.URL) {
		return c.send(receiver, r)
	}
	if concernsReceiver(r.URL) && !c.anyNode.Load() {
		c.noteReceiver.Do(c.noteUnnamedReceiver)
		return c.send(c.first, r)
	}
	err = new(Wait).loop(ctx, func() (bool, error) {
		node := c.cluster.Current()
		response, err = c.send(node, r)
		if ctx.Err() != nil || !c.established.Load() {
			return true, err
		}
		rejection := unavailableMessage(response)
		repeat := isRepeatable(r, err, rejection)
		if IsNodeLost(err) { // the request has waited long enough for this node
			repeat = repeat && Failover(ctx, err)
		} else if err != nil {
			_, _ = c.cluster.Replace(ctx, node) // without another node, the request is repeated at the same one
		} else if lacksLeader(rejection) && c.switchToLeader(ctx, node) {
			repeat = repeat || isRead(r)
		}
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

func (c *connection) send(node *client.Client, r *http.Request) (response *http.Response, err error) {
	switch {
	case !isSchedulerCall(r):
		response, err = node.Forward(r)
	case r.Header.Get(client.StreamHeader) == "":
		response, err = c.subscribe(node, r)
	default:
		response, err = c.callInSubscription(node, r)
	}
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

// switchToLeader replaces a node that knows no leader, and reports whether another one does. A context's node may have
// been removed from the cluster and still be running. A short command tries only once, because each try takes seconds
// if the cluster has really lost its quorum.
func (c *connection) switchToLeader(ctx context.Context, node *client.Client) bool {
	if !c.waiting.Load() && (!c.savesAddresses || c.soughtLeader.Swap(true)) {
		return false
	}
	_, err := c.cluster.ReplaceLeaderless(ctx, node)
	return err == nil
}

// noteUnnamedReceiver tells the user which node a request about the receiver concerns, if that is not obvious.
func (c *connection) noteUnnamedReceiver() {
	if c.named != nil && !slices.Contains(c.named, c.first) {
		output.Notef(c.cmd, "muster: using the node at %s", c.first.Address())
	}
}

// learns reports whether the command needs the cluster's other addresses and may use them. Credentials go to such an
// address only over TLS, because another machine could have it by the time it is used.
func (c *connection) learns() bool {
	needed := c.savesAddresses || c.waiting.Load()
	safe := c.verifiesNodes || !c.hasCredentials || c.anyNode.Load()
	return c.named != nil && needed && safe
}

// follow starts to refresh the cluster's addresses, if the command learns them and has not started yet. The first
// refresh runs concurrently with the caller's request, which must then call wait so that a short command completes it.
func (c *connection) follow(ctx context.Context) (wait func()) {
	var first sync.WaitGroup
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopFollowing == nil && c.learns() {
		c.cluster.StartLearning()
		first.Go(func() { _ = c.cluster.Refresh(ctx) }) // the caller's request reports a node that has failed
		following, cancel := context.WithCancel(context.WithoutCancel(ctx))
		c.stopFollowing = cancel
		go c.cluster.Follow(following)
	}
	return first.Wait
}

// CloseIdleConnections implements client.Client.Close. It also stops the refreshes until the next request.
func (c *connection) CloseIdleConnections() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopFollowing != nil {
		c.stopFollowing()
		c.stopFollowing = nil
	}
	c.cluster.Close()
	(&http.Client{Transport: c.direct}).CloseIdleConnections()
}

// OmitUnknownFieldWarnings suppresses the API's warnings about unknown fields, for a command that reports them itself.
func OmitUnknownFieldWarnings(ctx context.Context) {
	if conn := connectionOf(ctx); conn != nil {
		conn.omitUnknownFields.Store(true)
	}
}

// reportsUnknownFields reports whether a command prints unknown fields itself, as it does with --allow-unknown-fields.
func reportsUnknownFields(c *cobra.Command) bool {
	conn := connectionOf(c.Context())
	return c.Flags().Changed("allow-unknown-fields") || (conn != nil && conn.omitUnknownFields.Load())
}
