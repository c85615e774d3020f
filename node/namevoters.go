package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"muster/consensus"
	"muster/node/dns"
	"muster/node/dns/record"
	"muster/node/peers"
	"muster/p2p/directory"
)

const (
	dnsEntryPath    = "/muster/v1/dns-entry" // where voters serve a record.Entry to other members
	dnsEntryTimeout = 3 * time.Second        // timeout for a request to one voter
	maxDNSEntrySize = 16 << 20               // maximum size of a response in bytes
)

var errNoVoter = errors.New("no voter is reachable")

// nameVoters requests DNS entries from the voters.
type nameVoters struct {
	node      *Node
	preferred atomic.Uint32 // selects the first follower to query; random, to spread the load
}

func (n *Node) newResolver() *dns.Resolver {
	voters := &nameVoters{node: n}
	voters.preferred.Store(rand.Uint32())
	return dns.NewResolver(dns.NewBook(n.newNameSource()), voters)
}

// BuildsRecords reports whether this node builds DNS records itself. Voters do, and so does every node of a small
// cluster, so that a partitioned site can resolve all names.
func (v *nameVoters) BuildsRecords() bool {
	if v.node.mesh.Directory().Size() <= directory.SmallCluster {
		return true
	}
	// Prefer the announced leadership, which is cheaper to read than Raft's status.
	if l, announced := v.node.mesh.Directory().Leadership(); announced {
		return l.Leader == v.node.mesh.ID() || slices.Contains(l.Voters, v.node.mesh.ID())
	}
	role := v.node.quorum.Status().Role
	return role == consensus.Leader || role == consensus.Voter || role == consensus.Candidate
}

func (v *nameVoters) Self() dns.Client {
	agent, _ := v.node.agentID.Load().(string)
	return dns.Client{Agent: agent, NameServer: v.node.machine.Names.Address()}
}

// Lookup requests a DNS entry from one voter after another, until a voter returns an up-to-date entry. If all entries
// are stale, it returns the newest.
func (v *nameVoters) Lookup(ctx context.Context, name string, c dns.Client) (record.Entry, error) {
	// If no voters are known, the daemon has just started, so wait for a leader.
	if len(v.node.peers.Leadership().Voters) == 0 {
		v.node.leader.AwaitLeader(ctx)
	}
	var newest *record.Entry
	err := errNoVoter
	for _, voter := range v.candidates() {
		var e record.Entry
		if e, err = v.request(ctx, voter, name, c); err == nil && !e.Leaderless && v.canLocalize(e) {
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

// canLocalize reports whether this node can choose site-specific addresses from an entry. A node in the cluster network
// cannot do so with an entry from a voter of an earlier release.
func (v *nameVoters) canLocalize(e record.Entry) bool {
	return e.Locations != nil || v.node.networkMap().Local() == nil
}

// candidates returns the responsive voters in the order in which to query them. The leader comes last, to keep load off
// it.
func (v *nameVoters) candidates() (out []directory.Node) {
	l, mesh := v.node.peers.Leadership(), v.node.mesh
	var leader []directory.Node
	for _, id := range l.Voters {
		switch d, known := mesh.Directory().Node(id); {
		case !known || !d.Alive || id == mesh.ID():
		case id == l.Leader:
			leader = append(leader, d)
		default:
			out = append(out, d)
		}
	}
	first := v.preferred.Load() % uint32(max(len(out), 1))
	return slices.Concat(out[first:], out[:first], leader)
}

func (v *nameVoters) request(ctx context.Context, to directory.Node, name string, c dns.Client) (record.Entry, error) {
	ctx, cancel := context.WithTimeout(ctx, dnsEntryTimeout)
	defer cancel()
	query := url.Values{"name": {name}, "agent": {c.Agent}}
	if c.NameServer.IsValid() {
		query.Set("server", c.NameServer.String())
	}
	what := &url.URL{Scheme: "http", Host: "member", Path: dnsEntryPath, RawQuery: query.Encode()}
	response, err := v.node.peers.Request(ctx, http.MethodGet, what, to)
	if err != nil {
		return record.Entry{}, err
	}
	defer response.Body.Close()
	var e record.Entry
	switch body, err := io.ReadAll(io.LimitReader(response.Body, maxDNSEntrySize)); {
	case err != nil:
		return e, fmt.Errorf("node %s: %w", to.Name, err)
	case response.StatusCode == http.StatusNotFound: // the member runs an earlier release
		return e, fmt.Errorf("node %s: %w", to.Name, errors.ErrUnsupported)
	case response.StatusCode != http.StatusOK:
		return e, fmt.Errorf("node %s: %s", to.Name, strings.TrimSpace(string(body)))
	default:
		err = json.Unmarshal(body, &e)
		return e, err
	}
}

// serveDNSEntry resolves a name for another member.
func (n *Node) serveDNSEntry(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	c := dns.Client{Agent: query.Get("agent")}
	if err := c.NameServer.UnmarshalText([]byte(query.Get("server"))); err != nil {
		http.Error(w, "server: "+err.Error(), http.StatusBadRequest)
		return
	}
	timeout := dnsEntryTimeout
	if n.peers.Leadership().Leader == "" {
		// This node cannot refresh its records without a leader. Respond immediately, so that the requesting member can
		// try the next voter.
		timeout = 0
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	e, err := n.names.Book().Lookup(ctx, query.Get("name"), c)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	peers.WriteJSON(w, e)
}
