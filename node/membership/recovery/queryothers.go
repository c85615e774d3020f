package recovery

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/consensus"
	"muster/node/config"
	"muster/node/migrate"
	"muster/node/peers"
	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
	"muster/p2p/join"
)

// PeerSurvey describes the rest of the cluster, based on querying all known members. The lists contain node names.
// Keeping includes non-voters with a copy of the replicated state, and the other lists include only voters.
type PeerSurvey struct {
	Leader       string   `json:"leader,omitempty"`     // the leader according to a member that responded
	ReportedBy   string   `json:"heard_from,omitempty"` // the member that reported Leader
	Reached      bool     `json:"reached,omitempty"`    // the leader itself responded
	Refused      string   `json:"refused,omitempty"`    // set if a member reports that this node has been removed
	Epoch        uint64   `json:"epoch,omitempty"`      // the latest epoch that any member reported
	Keeping      []string `json:"keeping"`              // responding members with a copy of the replicated state
	Answering    []string `json:"answering"`            // voters whose daemon is running and can vote
	Stopped      []string `json:"stopped"`              // voters whose machine is reachable but runs no daemon
	Unresponsive []string `json:"silent"`               // voters that are down, or unreachable from this node
	Unplaced     []string `json:"unplaced"`             // voters whose addresses this node does not know

	secured bool // a member reports that the cluster is secured
}

const (
	maxConcurrentVisits = 32
	visitTime           = 5 * time.Second  // timeout for one member
	visitsTime          = 15 * time.Second // timeout for all members
	maxQuorum           = 4 << 20          // maximum size of a peers.QuorumView, in bytes
)

// visited is the result of querying one member.
type visited struct {
	view    peers.QuorumView
	stopped bool
	err     error
}

// SurveyPeers queries the other members on behalf of the stopped node in cfg.Dir. k is the stopped node's stored Raft
// state.
func SurveyPeers(ctx context.Context, cfg config.Config, k *StoredState) (PeerSurvey, error) {
	return queryOthers(ctx, cfg.IdentityDir(), k.state, k.voters)
}

// queryOthers queries the members, voters first, using the identity in dir.
func queryOthers(ctx context.Context, dir string, state *registry.State, voters []string) (PeerSurvey, error) {
	out := PeerSurvey{Keeping: []string{}, Answering: []string{}, Stopped: []string{}, Unresponsive: []string{}, Unplaced: []string{}}
	id, err := identity.LoadCertificate(dir)
	if err != nil {
		return out, err
	}
	known := addressesOf(state)
	met, _ := directory.LoadPeers(dir) // on failure, use only the addresses in the replicated state
	maps.Copy(known, met)
	delete(known, id.Peer)
	var order []identity.PeerID
	for _, v := range voters {
		if p := identity.PeerID(v); p != id.Peer {
			order = append(order, p)
		}
	}
	for _, p := range slices.Sorted(maps.Keys(known)) {
		if !slices.Contains(order, p) {
			order = append(order, p)
		}
	}
	answers, err := visitAll(ctx, dir, order, known)
	if err != nil {
		return out, err
	}
	for i, p := range order {
		if answers[i].view.Leader == string(id.Peer) { // the member has not noticed yet that this node stopped
			answers[i].view.Leader = ""
		}
		votes := slices.Contains(voters, string(p))
		if votes && len(known[p]) == 0 {
			out.Unplaced = append(out.Unplaced, state.MemberName(string(p)))
			continue
		}
		out.addResult(p, answers[i], state, votes)
		out.Reached = out.Reached || answers[i].err == nil && answers[i].view.Role == consensus.Leader
	}
	return out, nil
}

// visitAll queries the members concurrently, starting them in the given order.
func visitAll(ctx context.Context, dir string, order []identity.PeerID, known map[identity.PeerID][]string) ([]visited, error) {
	visitor, err := join.NewClient(dir, join.Config{Releases: migrate.ReleaseRule()})
	if err != nil {
		return nil, err
	}
	defer visitor.Close()
	ctx, cancel := context.WithTimeout(ctx, visitsTime)
	defer cancel()
	answers, slots := make([]visited, len(order)), make(chan struct{}, maxConcurrentVisits)
	var all sync.WaitGroup
	for i, p := range order {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			ctx, cancel := context.WithTimeout(ctx, visitTime)
			defer cancel()
			a := &answers[i]
			var look sync.WaitGroup
			look.Go(func() { a.stopped = join.AllConnectionsRefused(ctx, known[p]) })
			a.view, a.err = visit(ctx, visitor, p, known[p])
			look.Wait()
		})
	}
	all.Wait()
	return answers, nil
}

// visit fetches one member's view of the quorum.
func visit(ctx context.Context, from *join.Client, p identity.PeerID, addrs []string) (view peers.QuorumView, err error) {
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return from.Dial(ctx, p, addrs, peers.HTTPProtocol)
	}}
	defer transport.CloseIdleConnections()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://member/muster/v1/quorum", nil)
	if err != nil {
		return view, err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return view, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return view, errors.New(response.Status)
	}
	return view, json.NewDecoder(io.LimitReader(response.Body, maxQuorum)).Decode(&view)
}

// addResult adds one member's result to o.
func (o *PeerSurvey) addResult(p identity.PeerID, a visited, state *registry.State, votes bool) {
	name := state.MemberName(string(p))
	o.Epoch, o.secured = max(o.Epoch, a.view.Epoch), o.secured || a.view.Secured
	switch {
	case errors.Is(a.err, host.ErrRemoved):
		o.Refused = cmp.Or(o.Refused, name+" rejects this node: it "+host.ErrRemoved.Error())
	case a.err == nil && a.view.Leader != "" && o.Leader == "":
		o.Leader, o.ReportedBy = state.MemberName(a.view.Leader), name
		for _, v := range a.view.Voters {
			if v.Peer == a.view.Leader {
				o.Leader = cmp.Or(v.Name, o.Leader)
			}
		}
	}
	if r := a.view.Role; a.err == nil && !a.view.Lost && (r == consensus.Leader || r == consensus.Voter || r == consensus.Candidate || r == consensus.Standby) {
		o.Keeping = append(o.Keeping, name)
	}
	switch {
	case !votes:
	case a.err == nil && !a.view.Lost && a.view.Fault == "":
		o.Answering = append(o.Answering, name)
	case a.stopped:
		o.Stopped = append(o.Stopped, name)
	default:
		o.Unresponsive = append(o.Unresponsive, name)
	}
}

// ErrClusterAlive means that the cluster is still working and needs no recovery.
var ErrClusterAlive = errors.New("the cluster is not lost")

// ErrMaybeAlive means that a majority of the voters may still be running where this node cannot reach them.
var ErrMaybeAlive = errors.New("this node may only be cut off from the others")

// CheckRecoverable returns an error if it is unsafe to recover the cluster from the stored state k. ErrClusterAlive
// means that the cluster is still working. ErrMaybeAlive means that unreachable voters may still be running. An
// operator who has checked those voters may override ErrMaybeAlive.
func (o PeerSurvey) CheckRecoverable(k *StoredState) error {
	majority, present := len(k.Voters)/2+1, len(o.Answering)
	if slices.Contains(k.Voters, k.Node) {
		present++
	}
	switch {
	case o.Refused != "":
		return fmt.Errorf("%w: %s", ErrClusterAlive, o.Refused)
	case o.Leader != "":
		return fmt.Errorf("%w: start this node's daemon to rejoin the cluster", o.leaderError())
	case len(o.Answering) > 0 && present >= majority:
		return fmt.Errorf("%w: %s is responding, which together with this node is a majority of the voters: start this node's daemon", ErrClusterAlive, strings.Join(o.Answering, ", "))
	case len(o.Unresponsive) >= majority:
		return fmt.Errorf("%w: a majority of the voters is unreachable from here (%s); any changes they commit without this node would be lost", ErrMaybeAlive, strings.Join(o.Unresponsive, ", "))
	}
	return nil
}

// leaderError returns an ErrClusterAlive error that names the leader. Members may still report a leader that has just
// stopped.
func (o PeerSurvey) leaderError() error {
	if o.Reached {
		return fmt.Errorf("%w: %s is responding and follows the leader %s", ErrClusterAlive, o.ReportedBy, o.Leader)
	}
	return fmt.Errorf("%w: %s is responding and follows the leader %s (which is unreachable from here: if it has just stopped, try again in ten seconds)", ErrClusterAlive, o.ReportedBy, o.Leader)
}

// addressesOf returns the members' addresses from the replicated state.
func addressesOf(state *registry.State) map[identity.PeerID][]string {
	out := map[identity.PeerID][]string{}
	for _, m := range state.Members() {
		if addrs := m.GetAddresses(); len(addrs) > 0 {
			out[identity.PeerID(m.GetPeerId())] = addrs
		}
	}
	return out
}
