package p2p

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peerstore"

	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// A worker in a large cluster does not store the records of other workers. Before it dials another worker, it fetches
// that worker's record from a voter. The record is not added to the directory, because the leader would not send
// updates for it.

const (
	lookupProtocol    = "lookup/1"
	lookupTimeout     = 3 * time.Second
	maxLookupsEach    = 64  // concurrent lookups served to one member
	maxLookups        = 512 // concurrent lookups served to all members
	maxLookupRequest  = 256
	maxLookupResponse = 64 << 10
)

var errNoRecord = errors.New("the voter has no record of the member")

type lookupResponse struct {
	Record []byte `json:"record,omitempty"` // the member's signed announcement
	Alive  bool   `json:"alive,omitempty"`
}

// AddFallbackAddresses adds addresses for the next dials to a member. They are used only if this node neither has the
// member's record nor can fetch it.
func (m *Mesh) AddFallbackAddresses(p identity.PeerID, at []netip.AddrPort) error {
	id, err := p.Decode()
	if err != nil || m.directory.RecordOf(p) != nil {
		return err
	}
	for _, a := range at {
		if !a.Addr().IsGlobalUnicast() {
			continue
		}
		addresses, err := host.ParseHostPort(a.String(), host.Transports{TCP: true, QUIC: true})
		if err != nil {
			return err
		}
		m.host.Libp2p().Peerstore().AddAddrs(id, addresses, peerstore.TempAddrTTL)
	}
	return nil
}

// lookUp fetches a member's current addresses for the next dial, and reports whether the member is alive. It asks the
// connected voters in random order.
func (m *Mesh) lookUp(ctx context.Context, p identity.PeerID) (alive bool) {
	voters := slices.Clone(m.directory.LastVoters())
	rand.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	for _, voter := range voters {
		if !m.connectedTo(voter) || !m.directory.Alive(voter, time.Now()) {
			continue
		}
		alive, err := m.lookUpAt(ctx, voter, p)
		if err == nil {
			return alive
		}
		m.log.Debug("failed to look up a member", "peer", p, "voter", voter, "err", err)
	}
	return false
}

func (m *Mesh) lookUpAt(ctx context.Context, voter, p identity.PeerID) (alive bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, m.directory.ExtendTimeout(lookupTimeout))
	defer cancel()
	s, err := m.host.DialEarly(ctx, voter, lookupProtocol)
	if err != nil {
		return false, err
	}
	defer s.Reset() // nothing else needs to be read
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	var response lookupResponse
	if err = host.WriteRaw(s, maxLookupRequest, []byte(p)); err == nil {
		err = host.ReadFrame(s, maxLookupResponse, &response)
	}
	if err != nil {
		return false, err
	}
	if response.Record == nil {
		return false, errNoRecord
	}
	a, err := directory.VerifyAnnouncement(m.id, response.Record, time.Now())
	if err != nil {
		return false, err
	}
	id, err := p.Decode()
	if err != nil || a.Peer != p || a.Record == nil {
		return false, errors.Join(errNoRecord, err)
	}
	m.host.AddAddresses(id, a.Addresses)
	return response.Alive, nil
}

func (m *Mesh) answerLookup(_ context.Context, s host.Stream) {
	defer s.Close()
	err := s.SetDeadline(time.Now().Add(m.directory.ExtendTimeout(lookupTimeout)))
	var request []byte
	if err == nil {
		request, err = host.ReadRaw(s, maxLookupRequest)
	}
	if err == nil {
		p := identity.PeerID(request)
		response := lookupResponse{Alive: m.directory.Alive(p, time.Now())}
		if a := m.directory.RecordOf(p); a != nil {
			response.Record = a.Raw
		}
		err = host.WriteFrame(s, maxLookupResponse, response)
	}
	if err != nil {
		m.log.Debug("failed to answer a lookup", "peer", s.RemotePeer(), "err", err)
		_ = s.Reset()
	}
}
