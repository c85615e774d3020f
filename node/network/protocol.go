package network

import (
	"muster/node/network/ipam"
	"muster/node/network/replica"
)

// Protocol is the mesh protocol that replicates the network map from the leader to other nodes. Both sides send JSON
// frames. A node sends a request when it connects and whenever its network configuration changes. The leader sends an
// update whenever the map changes.
const Protocol = "network/1"

// Limits of a frame, in bytes.
const (
	maxRequest = 64 << 10
	maxUpdate  = 256 << 20
)

type request struct {
	Report  *ipam.Report `json:"report,omitempty"`  // nil if the node does not take part in the network
	Ingress bool         `json:"ingress,omitempty"` // ingress nodes need the services even if the network is unused
	Digests []byte       `json:"digests,omitempty"` // digests of the node's map; set only in the first request
}

type update struct {
	replica.Update
	Problem string `json:"problem,omitempty"` // why the leader could not fully apply the node's report
}
