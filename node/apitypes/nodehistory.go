package apitypes

import "time"

// NodeHistoryPath serves the NodeHistory of the node in the query parameter "peer".
const NodeHistoryPath = "/muster/v1/node-history"

// NodeHistory holds a node's events of the last seven days, newest first. It has at most 32.
type NodeHistory struct {
	Events []NodeEvent `json:"events"`
}

// The kinds of a NodeEvent.
const (
	NodeOffline   = "offline"
	NodeRestarted = "restarted" // only the daemon
	NodeRebooted  = "rebooted"
	NodeUpgraded  = "upgraded" // or rolled back
)

// NodeEvent is an outage or a restart of a node.
type NodeEvent struct {
	Kind    string    `json:"kind"`
	Time    time.Time `json:"time"`
	Until   time.Time `json:"until,omitzero"`    // the end of an outage; zero while it lasts
	Version string    `json:"version,omitempty"` // after an upgrade
}
