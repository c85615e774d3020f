package clusterdns

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"muster/node/feature"
	"muster/node/network/dns"
	"muster/node/network/dns/record"
	"muster/p2p/directory"
)

const (
	dnsEntryPath    = "/muster/v1/dns-entry" // where voters serve a record.Entry to other members
	dnsEntryTimeout = 3 * time.Second        // timeout for a request to one voter
	primeSpreadEach = 30 * time.Millisecond  // per node; see primeDelay
)

var errNoVoter = errors.New("no voter is reachable")

// nameVoters requests DNS entries from the voters.
type nameVoters struct {
	cfg       *Config
	preferred atomic.Uint32 // selects the first follower to query; random, to spread the load
}

// BuildsRecords reports whether this node builds DNS records itself. Voters do, and so does every node of a small
// cluster, so that a partitioned site can resolve all names.
func (v *nameVoters) BuildsRecords() bool {
	if v.cfg.Mesh.Directory().Size() <= directory.SmallCluster {
		return true
	}
	// Prefer the announced leadership, which is cheaper to read than Raft's status.
	if l, announced := v.cfg.Mesh.Directory().Leadership(); announced {
		return l.Leader == v.cfg.Mesh.ID() || slices.Contains(l.Voters, v.cfg.Mesh.ID())
	}
	return v.cfg.Peers.IsVoter()
}

// primeDelay staggers the lookups that all workers make in advance when a service starts on every node.
func (v *nameVoters) primeDelay() time.Duration {
	if v.BuildsRecords() {
		return 0
	}
	return rand.N(min(time.Duration(v.cfg.Mesh.Directory().Size()+1)*primeSpreadEach, time.Minute))
}

func (v *nameVoters) Self() dns.Client {
	return dns.Client{Agent: v.cfg.AgentID(), NameServer: v.cfg.Server.Address()}
}

// Lookup requests a DNS entry from one voter after another, until a voter returns an up-to-date entry. If all entries
// are stale, it returns the newest.
func (v *nameVoters) Lookup(ctx context.Context, name string, c dns.Client) (record.Entry, error) {
	// If no voters are known, the daemon has just started, so wait for a leader.
	for waiting := true; waiting && ctx.Err() == nil; {
		changed := v.cfg.Mesh.Directory().Changed()
		if waiting = len(v.cfg.Peers.Leadership().Voters) == 0; waiting {
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}
	var newest *record.Entry
	err := errNoVoter
	for _, voter := range v.candidates() {
		var e record.Entry
		if e, err = v.request(ctx, voter, name, c); err == nil && !e.Leaderless {
			return e, nil
		}
		v.preferred.Store(rand.Uint32())
		if err == nil && (newest == nil || e.Age < newest.Age) {
			newest = &e
		}
	}
	if newest != nil {
		return *newest, nil
	}
	return record.Entry{}, err
}

// candidates returns the responsive voters in the order in which to query them. The leader comes last, to keep load off
// it.
func (v *nameVoters) candidates() (out []directory.Node) {
	l, mesh := v.cfg.Peers.Leadership(), v.cfg.Mesh
	var last []directory.Node
	for _, id := range l.Voters {
		switch d, known := mesh.Directory().SharedNode(id); {
		case !known || !d.Alive || id == mesh.ID():
		case id == l.Leader:
			last = append(last, d)
		default:
			out = append(out, d)
		}
	}
	first := v.preferred.Load() % uint32(max(len(out), 1))
	return slices.Concat(out[first:], out[:first], last)
}

func (v *nameVoters) request(ctx context.Context, to directory.Node, name string, c dns.Client) (record.Entry, error) {
	ctx, cancel := context.WithTimeout(ctx, dnsEntryTimeout)
	defer cancel()
	query := url.Values{"name": {name}, "agent": {c.Agent}}
	if c.NameServer.IsValid() {
		query.Set("server", c.NameServer.String())
	}
	request := feature.Request{Method: http.MethodGet, Path: dnsEntryPath + "?" + query.Encode(), Peer: string(to.Peer)}
	e, err := feature.Call[record.Entry](ctx, v.cfg.Client, request, nil)
	if err != nil {
		return e, fmt.Errorf("node %s: %w", to.Name, err)
	}
	return e, nil
}

// serveDNSEntry resolves a name for another member.
func (f *Feature) serveDNSEntry(r *http.Request) (any, error) {
	query := r.URL.Query()
	c := dns.Client{Agent: query.Get("agent")}
	if err := c.NameServer.UnmarshalText([]byte(query.Get("server"))); err != nil {
		return nil, feature.Errorf(http.StatusBadRequest, "server: %w", err)
	}
	timeout := dnsEntryTimeout
	if !f.cfg.hasLeader() {
		// This node cannot refresh its records without a leader. Respond immediately, so that the requesting member can
		// try the next voter.
		timeout = 0
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	e, err := lookupForMember(ctx, f.masters, f.RecordCache(), query.Get("name"), c)
	return e, feature.WithDefaultStatus(err, http.StatusServiceUnavailable)
}
