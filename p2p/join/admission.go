package join

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// Admitter handles join requests on the leader. Admit checks the token, adds the member to the replicated state and
// signs its certificate. An error that wraps ErrTokenRefused is final; after any other error the joining node retries.
type Admitter interface {
	Admit(ctx context.Context, r identity.AdmitRequest) (certificate []byte, err error)
	// Renew issues a new certificate to an existing member.
	Renew(ctx context.Context, p identity.PeerID) (certificate []byte, err error)
}

// Server handles join and certificate renewal requests on a member. The leader handles them itself, and other members
// forward them to the leader.
type Server struct {
	id        *identity.Identity
	host      *host.Host
	directory *directory.Directory
	addresses func() []string // returns this node's addresses
	log       *slog.Logger
	failures  *joinFailures

	mu       sync.Mutex
	admitter Admitter
}

// NewServer registers the handlers for join requests, forwarded join requests and renewal requests on h.
func NewServer(id *identity.Identity, h *host.Host, dir *directory.Directory, addresses func() []string, log *slog.Logger) *Server {
	srv := &Server{id: id, host: h, directory: dir, addresses: addresses, log: log, failures: newJoinFailures()}
	h.HandleUnauthenticated(Protocol, srv.handleJoin)
	h.Handle(relayProtocol, srv.handleForwardedJoin)
	h.Handle(renewProtocol, srv.handleRenewal)
	return srv
}

// SetAdmitter sets the Admitter that handles requests while this node is the leader.
func (srv *Server) SetAdmitter(a Admitter) {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	srv.admitter = a
}

// Protocol is the protocol on which a joining node sends its request to a member.
const Protocol = "admit/1"

const (
	relayProtocol  = "relay/1" // forwards a join request from a member to the leader
	maxJoinRequest = 16 << 10
	maxAdmission   = 64 << 10
	admitTimeout   = 15 * time.Second // timeout for one request, including the leader's commit
	leaderWait     = 5 * time.Second  // how long to wait for a leader to be known
)

// admitRequest is the wire format of an identity.AdmitRequest. The joining node leaves Peer empty. A member that
// forwards the request sets Peer to the joining node's authenticated ID.
type admitRequest struct {
	Peer      identity.PeerID `json:"peer,omitempty"`
	Claim     []byte          `json:"claim,omitempty"` // join proof, signed with the token's key
	Name      string          `json:"name"`
	Addresses []string        `json:"addresses,omitempty"`
	Release   host.Release    `json:"release,omitzero"`
}

type admitResponse struct {
	Certificate []byte                       `json:"certificate,omitempty"`
	Peers       map[identity.PeerID][]string `json:"peers,omitempty"` // multiaddrs of some members
	Leader      identity.PeerID              `json:"leader,omitempty"`
	Electors    []identity.PeerID            `json:"electors,omitempty"`
	Size        int                          `json:"size,omitempty"` // approximate number of members
	Refusal     *host.Refusal                `json:"refusal,omitempty"`
	Namesakes   []NameConflict               `json:"namesakes,omitempty"`
}

// NameConflict is an existing member that has the same name as a joining node.
type NameConflict struct {
	Peer  identity.PeerID `json:"peer"`
	Alive bool            `json:"alive"`
}

// maxNamesakes limits how many existing members with the joining node's name are listed in a join response. It keeps
// the response well below its size limit.
const maxNamesakes = 10

// maxSeedPeers is the number of members whose addresses a joining node receives, apart from the voters.
const maxSeedPeers = 16

// describeCluster fills in the response's leader, voters, cluster size, peer addresses and namesakes.
func (srv *Server) describeCluster(r admitRequest, response *admitResponse) {
	response.Electors, response.Size = srv.directory.LastVoters(), srv.directory.Size()
	response.Leader = srv.directory.Leader()
	response.Peers = map[identity.PeerID][]string{srv.id.Peer: srv.addresses()}
	others := srv.directory.Sample(maxSeedPeers)
	for _, voter := range response.Electors {
		if n, known := srv.directory.Node(voter); known {
			others = append(others, n)
		}
	}
	for _, n := range others {
		if n.Peer != srv.id.Peer && n.Peer != r.Peer {
			response.Peers[n.Peer] = n.Addresses
		}
	}
	for _, n := range srv.directory.FindByName(r.Name) {
		if n.Name == r.Name && n.Peer != r.Peer && len(response.Namesakes) < maxNamesakes {
			response.Namesakes = append(response.Namesakes, NameConflict{n.Peer, n.Alive})
		}
	}
}

// handleJoin serves a join request from an unauthenticated peer. This is the only cluster protocol that such peers can
// use.
func (srv *Server) handleJoin(ctx context.Context, s network.Stream) {
	defer s.Close()
	p := s.Conn().RemotePeer()
	ctx, cancel := context.WithTimeout(ctx, admitTimeout)
	defer cancel()
	var r admitRequest
	err := s.SetDeadline(time.Now().Add(admitTimeout))
	if err == nil {
		err = host.ReadFrame(s, maxJoinRequest, &r)
	}
	if err != nil {
		srv.log.Debug("malformed join request", "peer", identity.PeerOf(p), "err", err)
		_ = s.Reset()
		return
	}
	r.Peer = identity.PeerOf(p)
	from := remoteIP(s.Conn())
	var response admitResponse
	err = srv.host.Releases().Check(ctx, s.Conn(), r.Name, r.Release)
	if old, tooOld := errors.AsType[host.OldReleaseError](err); tooOld {
		// Only a refused token makes every release stop retrying.
		err = fmt.Errorf("%w: muster %s cannot share a cluster with %s: install %[3]s, and join again",
			identity.ErrTokenRefused, old.Release, old.Own)
	}
	if err == nil {
		response, err = srv.admitLimited(ctx, r, from)
	}
	switch {
	case err == nil:
		srv.log.Debug("joiner answered", "peer", r.Peer, "name", r.Name)
	case isPermanent(err):
		response = admitResponse{Refusal: host.RefusalOf(err)}
		srv.host.RecordRejection(p, fmt.Errorf("join of %q from %s: %w", r.Name, from, err))
	default:
		response = admitResponse{Refusal: host.RefusalOf(err)}
		srv.log.Debug("join failed; the node will retry", "peer", r.Peer, "name", r.Name, "err", err)
	}
	if err := host.WriteFrame(s, maxAdmission, response); err != nil {
		srv.log.Debug("failed to reply to joining node", "peer", r.Peer, "err", err)
	}
}

// admitLimited handles a join request, unless too many earlier requests from the same IP address have been rejected.
func (srv *Server) admitLimited(ctx context.Context, r admitRequest, from string) (admitResponse, error) {
	// An invalid proof does not identify a token, so all invalid proofs share one failure counter.
	token, _, err := identity.CheckProof(r.Claim, srv.id.Cluster, r.Peer, r.Name)
	if blocked := srv.failures.check(from, string(token), time.Now()); blocked != nil {
		return admitResponse{}, blocked
	}
	var response admitResponse
	if err == nil {
		response, err = srv.admit(ctx, r)
	}
	if errors.Is(err, identity.ErrTokenRefused) {
		srv.failures.record(from, string(token), time.Now())
	}
	return response, err
}

// handleForwardedJoin serves a join request that another member has forwarded.
func (srv *Server) handleForwardedJoin(ctx context.Context, s host.Stream) {
	defer s.Close()
	ctx, cancel := context.WithTimeout(ctx, admitTimeout)
	defer cancel()
	var r admitRequest
	err := s.SetDeadline(time.Now().Add(admitTimeout))
	if err == nil {
		err = host.ReadFrame(s, maxAdmission, &r)
	}
	if err != nil {
		_ = s.Reset()
		return
	}
	response := admitResponse{}
	if response.Certificate, err = srv.admitLocally(ctx, r); err != nil {
		response.Refusal = host.RefusalOf(err)
	} else {
		// The leader describes the cluster, because the forwarding member may know only a part of it.
		srv.describeCluster(r, &response)
	}
	if err := host.WriteFrame(s, maxAdmission, response); err != nil {
		srv.log.Debug("failed to reply to relayed join request", "peer", s.RemotePeer(), "err", err)
	}
}

// admit handles a join request locally if this node is the leader, and otherwise forwards it to the leader.
func (srv *Server) admit(ctx context.Context, r admitRequest) (response admitResponse, err error) {
	leader, err := srv.awaitLeader(ctx)
	if err != nil {
		return response, err
	}
	if leader == srv.id.Peer {
		response.Certificate, err = srv.admitLocally(ctx, r)
	} else {
		response, err = srv.callLeader(ctx, leader, relayProtocol, r)
	}
	if err != nil {
		return response, err
	}
	if response.Peers == nil { // this node is the leader
		srv.describeCluster(r, &response)
	}
	response.Peers[srv.id.Peer] = srv.addresses()
	return response, nil
}

// callLeader sends a request to the leader and returns its response. A nil request sends no message.
func (srv *Server) callLeader(
	ctx context.Context, leader identity.PeerID, protocol string, request any,
) (response admitResponse, err error) {
	s, err := srv.host.Dial(ctx, leader, protocol)
	if err != nil {
		return response, fmt.Errorf("%w: %w", host.ErrNoLeader, err)
	}
	defer s.Close()
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	defer stop()
	if request != nil {
		err = host.WriteFrame(s, maxAdmission, request)
	}
	if err == nil {
		err = host.ReadFrame(s, maxAdmission, &response)
	}
	switch {
	case err != nil:
		return response, fmt.Errorf("%w: it did not respond: %w", host.ErrNoLeader, err)
	case response.Refusal != nil:
		return response, forwardedRefusal(response.Refusal)
	}
	return response, nil
}

// admitLocally passes a join request to this node's Admitter. It verifies the resulting certificate, because an invalid
// certificate would leave the joining node unable to connect.
func (srv *Server) admitLocally(ctx context.Context, r admitRequest) ([]byte, error) {
	srv.mu.Lock()
	admitter := srv.admitter
	srv.mu.Unlock()
	if admitter == nil {
		return nil, fmt.Errorf("%w: this node is not the leader", host.ErrNoLeader)
	}
	if err := identity.CheckName(r.Name); err != nil {
		return nil, fmt.Errorf("%w: %w", identity.ErrTokenRefused, err)
	}
	key, err := r.Peer.PublicKey()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", identity.ErrTokenRefused, err)
	}
	if srv.host.IsRemoved(r.Peer) {
		return nil, fmt.Errorf("%w: the node %w; to join again it needs a new identity", identity.ErrTokenRefused, host.ErrRemoved)
	}
	token, role, err := identity.CheckProof(r.Claim, srv.id.Cluster, r.Peer, r.Name)
	if err != nil {
		return nil, err
	}
	certificate, err := admitter.Admit(ctx, identity.AdmitRequest{
		Peer: r.Peer, PublicKey: key, Token: token, Name: r.Name, Role: role,
		Addresses: r.Addresses[:min(len(r.Addresses), directory.MaxAddresses)],
	})
	if err != nil {
		return nil, err
	}
	srv.directory.RecordAdmission(r.Peer, time.Now())
	return certificate, srv.verifyIssued(certificate, r.Peer)
}

func (srv *Server) verifyIssued(certificate []byte, p identity.PeerID) error {
	if c, err := srv.id.Verify(certificate); err != nil || c.Peer != p {
		return fmt.Errorf("the leader made an invalid certificate for %s: %w", p, errors.Join(err, identity.ErrNotMember))
	}
	return nil
}

// awaitLeader returns the current leader. If none is known, it waits for up to leaderWait.
func (srv *Server) awaitLeader(ctx context.Context) (identity.PeerID, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	for {
		changed := srv.directory.Changed()
		if l, ok := srv.directory.Leadership(); ok {
			if n, known := srv.directory.Node(l.Leader); !known || n.Alive {
				return l.Leader, nil
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return "", host.ErrNoLeader
		}
	}
}

// forwardedRefusal converts the leader's refusal to an error that keeps the leader's message, so that the forwarding
// member can pass it on unchanged.
func forwardedRefusal(r *host.Refusal) error {
	err := r.Err()
	if e := new(host.RefusedError); errors.As(err, &e) && e.Unwrap() != nil {
		return &forwardedError{e}
	}
	return err
}

type forwardedError struct{ *host.RefusedError }

func (e *forwardedError) Error() string { return e.Text }
