package join

import (
	"context"
	"errors"
	"fmt"
	"time"

	"muster/p2p/host"
	"muster/p2p/identity"
)

const renewProtocol = "renew/1" // a member requests a new certificate from the leader

// RequestRenewal requests a new certificate for this node from the leader.
func (srv *Server) RequestRenewal(ctx context.Context) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, admitTimeout)
	defer cancel()
	raw, err := srv.requestRenewal(ctx)
	if err != nil {
		return nil, err
	}
	return raw, srv.verifyIssued(raw, srv.id.Peer)
}

func (srv *Server) requestRenewal(ctx context.Context) ([]byte, error) {
	leader, err := srv.awaitLeader(ctx)
	if err != nil {
		return nil, err
	}
	if leader == srv.id.Peer {
		return srv.renewLocally(ctx, leader)
	}
	response, err := srv.callLeader(ctx, leader, renewProtocol, nil)
	return response.Certificate, err
}

// handleRenewal serves a member's request for a new certificate.
func (srv *Server) handleRenewal(ctx context.Context, s host.Stream) {
	defer s.Close()
	ctx, cancel := context.WithTimeout(ctx, admitTimeout)
	defer cancel()
	var response admitResponse
	var err error
	if response.Certificate, err = srv.renewLocally(ctx, s.RemotePeer()); err != nil {
		response.Refusal = host.RefusalOf(err)
	}
	err = errors.Join(s.SetDeadline(time.Now().Add(admitTimeout)), host.WriteFrame(s, maxAdmission, response))
	if err != nil {
		srv.log.Debug("failed to reply to certificate renewal request", "peer", s.RemotePeer(), "err", err)
	}
}

func (srv *Server) renewLocally(ctx context.Context, p identity.PeerID) ([]byte, error) {
	srv.mu.Lock()
	admitter := srv.admitter
	srv.mu.Unlock()
	if admitter == nil {
		return nil, fmt.Errorf("%w: this node is not the leader", host.ErrNoLeader)
	}
	certificate, err := admitter.Renew(ctx, p)
	if err != nil {
		return nil, err
	}
	return certificate, srv.verifyIssued(certificate, p)
}
