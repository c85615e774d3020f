package apitypes

import (
	"time"

	"muster/p2p/identity"
)

// ClockView is the response of GET /muster/v1/clock: the current time on a node.
type ClockView struct {
	Peer identity.PeerID `json:"peer"`
	Node string          `json:"node"`
	Time time.Time       `json:"time"`
}

// ZooKeeperView is the response of GET /muster/v1/announced. It reports whether this node, if it is the leader, is
// registered in ZooKeeper.
type ZooKeeperView struct {
	Node  string    `json:"node"`
	Place string    `json:"place,omitempty"` // the ZooKeeper location; "" if none is configured
	Kept  bool      `json:"kept"`
	Since time.Time `json:"since,omitzero"`
	Error string    `json:"error,omitempty"`
}
