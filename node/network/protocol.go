package network

import (
	"muster/node/network/ipam"
	"muster/node/network/replica"
)

// Protocol is the mesh protocol over which a node follows the leader's map. Both sides send frames of JSON: the node
// sends a request at the start and whenever its report changes, and the leader sends an update after each change.
const Protocol = "network/1"

// Limits of a frame, in bytes.
const (
	maxRequest = 64 << 10
	maxUpdate  = 256 << 20
)

type request struct {
	Report  *ipam.Report `json:"report,omitempty"`  // nil if the node does not take part in the network
	Ingress bool         `json:"ingress,omitempty"` // the node needs the services even if no node takes part
	Digests []byte       `json:"digests,omitempty"` // summary of the node's copy; only in the first request
}

type update struct {
	replica.Update
	Problem string `json:"problem,omitempty"` // why the node's report could not be applied, or not completely
}
