package browse

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/node/api"
	"muster/node/api/encode"
	"muster/node/api/listing"
	"muster/node/api/nodetable"
	"muster/node/feature"
	"muster/node/gateway"
	"muster/offers/acl"
	"muster/offers/acl/mask"
	"muster/offers/mesos"
	"muster/offers/view"
)

// Path is the URL prefix that all browse endpoints share.
const Path = "/muster/v1/browse/"

const (
	snapshotWait = 5 * time.Second        // how long to wait for a view of the cluster
	oldWait      = 500 * time.Millisecond // shorter timeout, used if a stale view can be served instead
	keepOld      = 10 * time.Minute       // how long a view is cached after its last use
	keepMembers  = time.Second            // how long members are cached; there may be thousands
)

// Config provides the data that the endpoints serve.
type Config struct {
	Snapshot     func(context.Context) (*view.View, error)
	AwaitedTasks func(*view.View) []*mesos.Task // returns the tasks of agents that have not re-registered; may be nil
	Members      func() []Member                // if nil, nodes are derived from the agents
	ACLs         *acl.Rules                     // nil if callers may view everything

	Facts func(context.Context) *nodetable.Facts // may be nil
}

// Member describes a node in the mesh's directory.
type Member struct {
	Peer, Name, Hostname, AgentID string
	Role                          string // leader, voter, standby; or worker, gateway, leaving, member
	Alive, Self                   bool
	Zone, Version, Address        string
	Site                          string // the ID of the node's site; see ZoneSite
	NAT, Ingress                  bool   // NAT means that some other nodes cannot connect to the node
	PublicAddress                 string // the address of the node's NAT router, if it is known
	Relayed, ServesClients        bool   // see problems.Placement
	// Fault is why the node is not in the quorum. RejectReason is why the node rejects the responding node.
	Fault, RejectReason string
	Suspended           string    // why the node cannot open its state
	LogLost             bool      // its Raft log was damaged
	Started, LastSeen   time.Time // LastSeen is zero if the responding node has never seen it
}

// silentSince returns when an unresponsive member was last seen, in Unix seconds. It returns 0 if the member is alive
// or has never been seen.
func (m Member) silentSince() float64 {
	if m.Alive || m.LastSeen.IsZero() {
		return 0
	}
	return float64(m.LastSeen.Unix())
}

// browser serves the endpoints under Path. While there is no leader, it serves the last view that it read.
type browser struct {
	cfg  Config
	turn sync.Mutex // held while a response is built; guards pace
	pace encode.Throttle

	members        []Member // cached result of Config.Members; guarded by the mutex turn
	names          map[string]string
	membersUpdated time.Time
	entries        entries // guarded by turn

	last   atomic.Pointer[cachedView]
	expiry *time.Timer // calls clearCache
}

// cachedView holds the most recently read view of the cluster.
type cachedView struct {
	*view.View
	at time.Time
}

// New returns the handler for Path. The rest of a request's path names the endpoint.
func New(cfg Config) http.Handler {
	b := &browser{cfg: cfg}
	b.expiry = time.AfterFunc(keepOld, b.clearCache)
	return api.Handler(b.serve)
}

// clearCache releases the cached view and the data derived from it.
func (b *browser) clearCache() {
	b.turn.Lock()
	defer b.turn.Unlock()
	b.last.Store(nil)
	b.entries, b.members, b.names, b.membersUpdated = entries{}, nil, nil, time.Time{}
}

// cluster holds the data from which one response is built.
type cluster struct {
	*view.View
	whole   *view.View // not filtered for the caller
	now     time.Time
	old     time.Time // time at which a stale view was read; zero if the view is current
	awaited []*mesos.Task
	away    map[string]bool // IDs of the agents on unresponsive nodes
	entries *entries
	members []Member
	facts   *nodetable.Facts // only for the node table and the sites
	// Node names by agent ID, and framework names by framework ID.
	agentNamed, frameworkNamed map[string]string

	sees        func(do acl.Action, role string) bool
	seesService func(id string) bool
	pause       func() // called regularly to yield the CPU
}

// endpoints maps each endpoint's name to the function that builds its response.
var endpoints = map[string]func(*cluster, listing.Query) (any, error){
	"overview":    (*cluster).overview,
	"tasks":       (*cluster).listTasks,
	"task":        (*cluster).task,
	"log-sources": (*cluster).listLogSources,
	"nodes":       (*cluster).listNodes,
	"node-table":  (*cluster).nodeTable,
	"sites":       (*cluster).listSites,
	"frameworks":  (*cluster).listFrameworks,
	"roles":       (*cluster).listRoles,
	"offers":      (*cluster).listOffers,
}

func (b *browser) serve(w http.ResponseWriter, r *http.Request) error {
	what := strings.TrimPrefix(r.URL.Path, Path)
	answer := endpoints[what]
	if answer == nil {
		return api.Errorf(http.StatusNotFound, "unknown list %q", what)
	}
	q, err := listing.Parse(r.URL.Query())
	if err != nil {
		return api.Errorf(http.StatusBadRequest, "%v", err)
	}
	v, old, err := b.view(r.Context())
	if err != nil && !leaderless[what] {
		return api.Errorf(http.StatusServiceUnavailable, "%v", err)
	}
	facts := &nodetable.Facts{}
	if (r.URL.Path == nodetable.Path || what == "sites") && b.cfg.Facts != nil {
		facts = b.cfg.Facts(r.Context())
	}
	body, err := b.buildResponse(v, feature.Principal(r), func(c *cluster) (any, error) {
		c.old, c.facts = old, facts
		return answer(c, q)
	})
	switch {
	case errors.Is(err, listing.ErrQuery):
		return api.Errorf(http.StatusBadRequest, "%v", err)
	case err != nil:
		return err
	}
	return api.WriteJSON(w, r, body)
}

// leaderless is the set of endpoints that can respond without any view of the cluster.
var leaderless = map[string]bool{"overview": true, "nodes": true, "node-table": true, "sites": true}

// view returns the current view of the cluster. If there is no leader, it returns the cached view and the time at which
// it was cached. On error it returns an empty view.
func (b *browser) view(ctx context.Context) (v *view.View, old time.Time, err error) {
	last := b.last.Load()
	wait := snapshotWait
	if last != nil {
		wait = oldWait
	}
	ctx, cancel := context.WithTimeoutCause(ctx, wait, gateway.ErrNoLeader)
	defer cancel()
	v, err = b.cfg.Snapshot(ctx)
	switch {
	case err == nil:
		b.last.Store(&cachedView{v, time.Now()})
		b.expiry.Reset(keepOld)
		return v, time.Time{}, nil
	case last != nil:
		return last.View, last.at, nil
	}
	return view.New(), time.Now(), err
}

// buildResponse calls fill with the part of v that principal may view, and encodes the result.
func (b *browser) buildResponse(v *view.View, principal string, fill func(*cluster) (any, error)) ([]byte, error) {
	b.turn.Lock()
	defer b.turn.Unlock()
	b.pace.Begin()
	defer b.pace.End()
	seen := api.VisibleTo(b.cfg.ACLs, principal, v)
	c := &cluster{View: seen, whole: v, now: time.Now(), pause: b.pace.Yield}
	c.sees = func(do acl.Action, role string) bool { return b.cfg.ACLs.Allows(principal, do, role) }
	grant, _ := b.cfg.ACLs.Grant(principal)
	c.seesService = grant.Covers
	if b.cfg.AwaitedTasks != nil {
		c.awaited = b.cfg.AwaitedTasks(v)
	}
	kept := &b.entries
	if seen != v { // do not cache the tasks of a filtered view, which are per-request copies
		kept = &entries{}
		c.awaited = slices.DeleteFunc(slices.Clone(c.awaited), func(t *mesos.Task) bool {
			f := seen.Framework(t.GetFrameworkId().GetValue())
			if grant.Group != "" {
				return !grant.CoversTask(f.GetFrameworkInfo(), t.GetTaskId().GetValue())
			}
			return f == nil || !c.sees(acl.ViewTasks, t.GetUser())
		})
	}
	if mask.Applies(b.cfg.ACLs, principal) {
		c.awaited = slices.Clone(c.awaited)
		for i, t := range c.awaited {
			c.awaited[i] = mask.Task(t)
		}
	}
	kept.begin()
	if time.Since(b.membersUpdated) > keepMembers {
		if b.cfg.Members != nil {
			b.members = b.cfg.Members()
		}
		b.names, b.membersUpdated = namesOf(v, b.members), time.Now()
	}
	c.members, c.agentNamed, c.entries, c.away = b.members, b.names, kept, silentAgents(b.members)
	c.frameworkNamed = c.frameworkNames()
	out, err := fill(c)
	if err != nil {
		return nil, err
	}
	return json.Marshal(out)
}
