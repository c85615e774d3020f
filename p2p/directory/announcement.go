package directory

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	ma "github.com/multiformats/go-multiaddr"

	"muster/p2p/identity"
)

const (
	MaxAnnouncement = 64 << 10 // maximum size of an announcement in bytes, including its envelope
	MaxAddresses    = 16       // maximum number of addresses per node
	maxLabels       = 32       // maximum number of labels per node
	maxLabel        = 256      // maximum length in bytes of a label's name or value, and of a record's other strings
)

// Record is the information that a node publishes about itself.
type Record struct {
	Name     string            `json:"name"`
	API      string            `json:"api,omitempty"`       // ip:port of the node's master API
	AgentAPI string            `json:"agent_api,omitempty"` // ip:port of the node's agent API
	Version  string            `json:"version,omitempty"`
	Started  time.Time         `json:"started,omitzero"`
	Labels   map[string]string `json:"labels,omitempty"` // node labels, such as the failure domain
}

// Announcement is a signed message in which a node either describes itself or claims leadership. It includes the
// signer's certificate, so that nodes that have never connected to the signer can verify it.
type Announcement struct {
	Cluster   string          `json:"cluster"`
	Peer      identity.PeerID `json:"peer"`
	Sequence  uint64          `json:"sequence"` // increases with each announcement; based on the sender's clock, in ns
	Record    *Record         `json:"record,omitempty"`
	Addresses []string        `json:"addresses,omitempty"` // the peer's multiaddrs; set with Record
	Reach     Reachability    `json:"reach,omitempty"`     // how the peer can be reached; set with Record
	// ReachDisputed means that only a single confined member claims that it cannot dial the peer.
	ReachDisputed bool `json:"reach_disputed,omitempty"`
	// Trusts is the number of the newest CA that the peer trusts. It is set with Record.
	Trusts     uint64      `json:"trusts,omitempty"`
	Leadership *Leadership `json:"leadership,omitempty"`

	Raw    []byte                `json:"-"` // the signed envelope, exactly as received
	Signer *identity.Certificate `json:"-"` // the signer's certificate
}

// issued returns when the announcement was created, according to the signer's clock.
func (a *Announcement) issued() time.Time { return time.Unix(0, int64(a.Sequence)) }

// signer returns the number of the CA that issued the signer's certificate.
func (a *Announcement) signer() uint64 {
	if a.Signer == nil {
		return 0
	}
	_, by := a.Signer.Issued()
	return by
}

// Sign signs the announcement with this node's identity and stores the result in a.Raw.
func (a *Announcement) Sign(id *identity.Identity) error {
	a.Cluster, a.Peer, a.Signer = id.Cluster, id.Peer, id.Certificate()
	if err := a.check(id); err != nil {
		return err
	}
	body, err := json.Marshal(a)
	if err != nil {
		return err
	}
	a.Raw, err = id.SignEnvelope(body)
	if err == nil && len(a.Raw) > MaxAnnouncement {
		err = fmt.Errorf("announcement of %d bytes exceeds the limit of %d bytes", len(a.Raw), MaxAnnouncement)
	}
	return err
}

// VerifyAnnouncement decodes an announcement and verifies the signer's membership, the signature and the size limits.
func VerifyAnnouncement(id *identity.Identity, raw []byte, now time.Time) (*Announcement, error) {
	if len(raw) > MaxAnnouncement {
		return nil, fmt.Errorf("announcement of %d bytes exceeds the limit of %d bytes", len(raw), MaxAnnouncement)
	}
	body, by, err := id.VerifyEnvelope(raw, now)
	if err != nil {
		return nil, fmt.Errorf("announcement: %w", err)
	}
	a := &Announcement{Raw: raw, Signer: by}
	if err := json.Unmarshal(body, a); err != nil {
		return nil, fmt.Errorf("malformed announcement: %w", err)
	}
	switch {
	case a.Cluster != id.Cluster:
		return nil, fmt.Errorf("announcement: peer %.64q %w", a.Peer, identity.ErrOtherCluster)
	case a.Peer != by.Peer:
		return nil, fmt.Errorf("announcement for peer %.64q is signed by a different peer, %s", a.Peer, by.Peer)
	}
	return a, a.check(id)
}

// check validates an announcement. It is called both before sending and after receiving.
func (a *Announcement) check(id *identity.Identity) error {
	switch {
	case (a.Record == nil) == (a.Leadership == nil):
		return errors.New("announcement must contain either a node record or a leadership claim")
	case a.Record != nil:
		return CheckRecord(a.Record, a.Addresses)
	default:
		l := a.Leadership
		if err := l.Check(a.Peer); err != nil {
			return err
		}
		if err := id.CheckEpochProof(l.Mandate, l.Epoch); err != nil {
			return err
		}
		return id.CheckLeaderProof(l.Warrant, l.Epoch, l.Term, l.Leader)
	}
}

// CheckRecord validates a record and its addresses, including their size limits.
func CheckRecord(r *Record, addresses []string) error {
	if err := identity.CheckName(r.Name); err != nil {
		return fmt.Errorf("record: %w", err)
	}
	if max(len(r.API), len(r.AgentAPI), len(r.Version)) > maxLabel {
		return fmt.Errorf("node record: a text field exceeds %d bytes", maxLabel)
	}
	if len(addresses) > MaxAddresses || len(r.Labels) > maxLabels {
		return fmt.Errorf("node record exceeds the limit of %d addresses or %d labels", MaxAddresses, maxLabels)
	}
	for k, v := range r.Labels {
		if len(k) > maxLabel || len(v) > maxLabel {
			return fmt.Errorf("node record: a label exceeds %d bytes", maxLabel)
		}
	}
	// JSON decodes some times that it cannot encode. One of them would break every response that lists the nodes.
	if _, err := r.Started.MarshalJSON(); err != nil {
		return fmt.Errorf("node record: started: %w", err)
	}
	for _, a := range addresses {
		if err := CheckAddress(a); err != nil {
			return err
		}
	}
	return nil
}

// CheckAddress returns an error unless a record may contain the multiaddr.
func CheckAddress(a string) error {
	if len(a) > 2*identity.MaxName {
		return fmt.Errorf("node record: invalid address length of %d bytes", len(a))
	}
	if _, err := ma.NewMultiaddr(a); err != nil {
		return fmt.Errorf("record: %w", err)
	}
	return nil
}

// IsNamed reports whether a multiaddr has a DNS name instead of an IP address.
func IsNamed(multiaddr string) bool { return strings.HasPrefix(multiaddr, "/dns") }

// Reachability describes how other nodes can reach a node. It is announced with the node's record.
type Reachability string

const (
	ReachUnknown Reachability = ""        // no peer has tried to dial the node yet
	ReachDirect  Reachability = "direct"  // every peer that tried could dial the node
	ReachRelayed Reachability = "relayed" // some peer could not dial the node, so the node uses relays
)
