package network

import (
	"fmt"

	"muster/node/netmap"
	"muster/node/network/ipam"
	"muster/node/network/replica"
)

// Protocol is the mesh protocol that replicates the network map from the leader to other nodes. Both sides send JSON
// frames. A node sends a request when it connects and whenever its network configuration changes. The leader sends an
// update whenever the map changes.
const Protocol = "network/1"

// LookupProtocol is the mesh protocol on which a voter answers one partRequest with one update. It needs no leader.
const LookupProtocol = "network-lookup/1"

// Limits of a frame, in bytes.
const (
	maxRequest = 64 << 10
	maxUpdate  = 256 << 20
)

type request struct {
	Report  *ipam.Report `json:"report,omitempty"`  // nil if the node does not take part in the network
	Ingress bool         `json:"ingress,omitempty"` // ingress nodes need the services even if the network is unused
	Digests []byte       `json:"digests,omitempty"` // digests of the node's map; set only in the first request
	Part    *partRequest `json:"part,omitempty"`    // nil if the node needs the whole map

	HasWhole bool `json:"has_whole,omitempty"` // the node has a version of the whole map; read only in the first request
}

// partRequest is the request of a node that accepts a partial map.
type partRequest struct {
	Keys   []netmap.Key `json:"keys,omitempty"`
	Always bool         `json:"always,omitempty"` // also in a small cluster
}

// check returns an error if the request exceeds the limit. r may be nil.
func (r *partRequest) check() error {
	if r != nil && len(r.Keys) > maxKeys {
		return fmt.Errorf("the request has %d keys, but the limit is %d", len(r.Keys), maxKeys)
	}
	return nil
}

type update struct {
	replica.Update
	Problem string `json:"problem,omitempty"` // why the leader could not fully apply the node's report

	SignedEntry []byte `json:"signed_entry,omitempty"` // see netmap.Map; set in the first update and after a change
}
