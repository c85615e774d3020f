package tunnel

import (
	"net/netip"
	"time"
)

// Path is the way in which packets reach a peer.
type Path string

// The paths to a peer.
const (
	Connecting  Path = "connecting"  // no probe has been answered yet
	Direct      Path = "direct"      // UDP between the two tunnel processes
	Relayed     Path = "relayed"     // through the daemons' mesh connections
	Unreachable Path = "unreachable" // the peer responds on neither path
)

// Status describes a node's tunnel.
type Status struct {
	Error    string           `json:"error,omitempty"`    // why the tunnel carries no traffic
	Listen   []netip.AddrPort `json:"listen"`             // the addresses of the tunnel's UDP sockets
	Observed []netip.AddrPort `json:"observed,omitempty"` // the node's external addresses, as peers have seen them
	Peers    []PeerStatus     `json:"peers"`              // recently used and unreachable peers, sorted by ID
	Totals   Totals           `json:"totals"`
}

// Totals counts the encrypted traffic since the tunnel process started.
type Totals struct {
	DirectSentBytes      uint64 `json:"direct_sent_bytes"`
	DirectReceivedBytes  uint64 `json:"direct_received_bytes"`
	RelayedSentBytes     uint64 `json:"relayed_sent_bytes"`
	RelayedReceivedBytes uint64 `json:"relayed_received_bytes"`
}

// PeerStatus describes the path to one peer.
type PeerStatus struct {
	Node          string         `json:"node"` // the peer's node ID
	Path          Path           `json:"path"`
	Endpoint      netip.AddrPort `json:"endpoint,omitzero"` // set if the path is direct
	MTU           uint16         `json:"mtu,omitempty"`     // the largest packet that arrives, if that is too small for a direct path
	RoundTrip     time.Duration  `json:"round_trip_ns,omitempty"`
	SentBytes     uint64         `json:"sent_bytes"` // both byte counters are reset after the peer has been idle
	ReceivedBytes uint64         `json:"received_bytes"`
	LastHandshake time.Time      `json:"last_handshake,omitzero"`
}

// ProbeResult is the outcome of trying every path to a peer.
type ProbeResult struct {
	Error     string           `json:"error,omitempty"`                 // why the probe could not be run
	Direct    []EndpointResult `json:"direct"`                          // one for each address that was tried
	Relayed   time.Duration    `json:"relayed_round_trip_ns,omitempty"` // zero if there was no response
	Handshake bool             `json:"handshake"`                       // whether there is a WireGuard session
	Peer      PeerStatus       `json:"peer"`                            // the state after the probe
}

// EndpointResult is the outcome of probing one UDP address.
type EndpointResult struct {
	Endpoint  netip.AddrPort `json:"endpoint"`
	RoundTrip time.Duration  `json:"round_trip_ns,omitempty"` // zero if there was no response
}
