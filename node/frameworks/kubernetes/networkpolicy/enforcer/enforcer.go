package enforcer

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"reflect"
	"sync"
	"time"

	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/networkpolicy"
)

// verifyInterval is how often the table is checked while policies exist, and how soon a failure is retried.
const verifyInterval = 5 * time.Second

// Config configures an Enforcer. All fields are required.
type Config struct {
	Node    string         // name of the Node object
	Address netip.Addr     // of the node and its DNS server
	API     kubeapi.Client // with the kubelet's credentials
	Log     *slog.Logger
}

// Enforcer keeps the node's nftables rules in line with the policies.
type Enforcer struct {
	cfg     Config
	changed chan struct{}
	calls   chan func(context.Context)
	results chan error // the latest result of sync, for reportLoop

	// The goroutine that calls Run owns the remaining fields.
	policies  *kubeapi.Cache[networkpolicy.Policy]
	pods      *kubeapi.Cache[networkpolicy.Pod]     // nil without policies
	peers     *kubeapi.Cache[networkpolicy.PeerSet] // nil without policies
	sandboxes map[netip.Addr]*sandbox
	installed *networkpolicy.Ruleset // nil if there is no table
	allPods   []netip.AddrPort       // the last known addresses of the cluster's pods
	revoked   revokedFlows
	released  map[netip.Addr]*releasedAddress // nil until the peer sets have been read

	quarantinePeriod time.Duration
	writeTable       func(*networkpolicy.Ruleset) error
}

// New returns an Enforcer, which is inactive until Run is called.
func New(cfg Config) *Enforcer {
	return &Enforcer{
		cfg: cfg, changed: make(chan struct{}, 1), calls: make(chan func(context.Context)), results: make(chan error, 1),
		sandboxes: map[netip.Addr]*sandbox{}, revoked: revokedFlows{}, writeTable: writeTable,
		quarantinePeriod: quarantinePeriod,
	}
}

// Run enforces policies and serves the CNI plugin until ctx is canceled. It leaves the rules in place.
func (e *Enforcer) Run(ctx context.Context, plugin net.Listener) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel(nil)
	server := &http.Server{Handler: http.HandlerFunc(e.servePlugin)}
	defer server.Close()
	running.Go(func() { cancel(server.Serve(plugin)) })
	running.Go(func() { e.reportLoop(ctx) })
	e.policies = kubeapi.StartCache[networkpolicy.Policy](ctx, e.cfg.API, networkpolicy.PoliciesPath, e.changed)
	defer e.policies.Stop()
	defer e.stopWatchingPods()

	var verify <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case call := <-e.calls:
			call(ctx)
		case <-e.changed:
		case <-verify:
		}
		policies := e.policies.Snapshot()
		err := e.sync(ctx, policies.Objects)
		if verify = nil; err != nil || e.pods != nil {
			verify = time.After(verifyInterval)
		}
		e.queueReport(cmp.Or(err, policies.Err, e.watchError()))
	}
}

// do runs f on the goroutine of Run, with its context. A sync follows.
func (e *Enforcer) do(ctx context.Context, f func(context.Context) error) error {
	result := make(chan error, 1)
	select {
	case e.calls <- func(ctx context.Context) { result <- f(ctx) }:
		return <-result
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

var errPodsUnknown = errors.New("the node has not read its pods yet")

// sync installs the rules for the given policies. It watches pods and peer sets only while there are any.
func (e *Enforcer) sync(ctx context.Context, policies []*networkpolicy.Policy) error {
	if len(policies) == 0 {
		e.stopWatchingPods()
		return e.install(nil)
	}
	if e.pods == nil {
		ownPods := "/api/v1/pods?fieldSelector=spec.nodeName%3D" + e.cfg.Node
		e.pods = kubeapi.StartCache[networkpolicy.Pod](ctx, e.cfg.API, ownPods, e.changed)
		e.peers = kubeapi.StartCache[networkpolicy.PeerSet](ctx, e.cfg.API, networkpolicy.PeersQuery, e.changed)
	}
	pods := e.pods.Snapshot()
	if !pods.Listed {
		return cmp.Or(pods.Err, errPodsUnknown)
	}
	peers := e.peers.Snapshot()
	e.revokeDeletedPods(networkpolicy.AllPods(e.cfg.Address, peers.Objects))
	if peers.Listed {
		e.updateQuarantine()
	}
	return e.install(networkpolicy.Compile(e.cfg.Address, e.endpoints(pods.Objects), policies, peers.Objects))
}

func (e *Enforcer) stopWatchingPods() {
	e.pods.Stop()
	e.peers.Stop()
	e.pods, e.peers, e.allPods, e.released = nil, nil, nil, nil
}

func (e *Enforcer) watchError() error {
	if e.pods == nil {
		return nil
	}
	return cmp.Or(e.pods.Snapshot().Err, e.peers.Snapshot().Err)
}

func (e *Enforcer) install(r *networkpolicy.Ruleset) error {
	if reflect.DeepEqual(r, e.installed) && (r == nil || table.HasRules(sourceChain)) {
		return e.revoked.flush()
	}
	if err := e.writeTable(r); err != nil {
		return err
	}
	e.revoked.addDeparted(e.installed, r)
	e.installed = r
	return e.revoked.flush()
}
