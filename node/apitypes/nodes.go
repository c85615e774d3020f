package apitypes

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"muster/p2p/identity"
)

// NodeView is one member in /muster/v1/nodes.
type NodeView struct {
	Peer      identity.PeerID `json:"peer"`
	Name      string          `json:"name"`
	Hostname  string          `json:"hostname,omitempty"` // the hostname in offers
	AgentID   string          `json:"agent_id,omitempty"` // the ID that the agent last registered with
	Role      string          `json:"role"`               // leader, voter, standby; or worker, gateway, leaving, member
	NoTasks   bool            `json:"no_tasks,omitempty"` // the node has no agent, because its role is gateway or voter
	Alive     bool            `json:"alive"`
	Self      bool            `json:"self,omitempty"` // this is the responding node
	API       string          `json:"api"`
	AgentAPI  string          `json:"agent_api"`
	Version   string          `json:"version"`
	Zone      string          `json:"zone,omitempty"`
	Fault     string          `json:"fault,omitempty"`     // why the running node does not participate in the quorum
	Suspended string          `json:"suspended,omitempty"` // why the running node cannot open its state
	LogLost   bool            `json:"log_lost,omitempty"`  // its Raft log was damaged
	Started   time.Time       `json:"started"`
	LastSeen  time.Time       `json:"last_seen"`         // zero if the responding node has never seen this member
	Address   string          `json:"address,omitempty"` // IP address of the member's machine, as served by DNS
	Addresses []string        `json:"addresses"`
	Via       string          `json:"via,omitempty"`     // how the responding node reaches this member: direct or relay
	Refuses   string          `json:"refuses,omitempty"` // why this member rejects the responding node's connections
	TooOld    bool            `json:"too_old,omitempty"` // the responding node rejects this member because of its Version

	Architecture string `json:"architecture,omitempty"` // such as arm64
	Format       int    `json:"format,omitempty"`       // the newest format of definitions that it supports; 0 if unknown

	// APIs lists the host:port addresses at which the member serves other machines, without the cluster's DNS names.
	APIs []string `json:"apis,omitempty"`

	// Confined marks a worker or gateway of a secured cluster. A client must not send credentials to its addresses
	// unless the user has chosen that node.
	Confined bool `json:"confined,omitempty"`
}

// Identifiers returns the node's names and IDs.
func (v NodeView) Identifiers() NodeIdentifiers {
	return NodeIdentifiers{
		Peer: v.Peer, Name: v.Name, Hostname: v.Hostname, Agent: v.AgentID, Address: v.Address, Confined: v.Confined,
	}
}

// NodesView is the response of GET /muster/v1/nodes: the members that the responding node knows.
type NodesView struct {
	ClusterID string          `json:"cluster_id"`
	Cluster   string          `json:"cluster"`
	Leader    identity.PeerID `json:"leader,omitempty"`
	Term      uint64          `json:"term,omitempty"`
	Nodes     []NodeView      `json:"nodes"`
}

// Rejected reports whether any member rejects the responding node.
func (v NodesView) Rejected() bool {
	return slices.ContainsFunc(v.Nodes, func(n NodeView) bool { return n.Refuses != "" })
}

// MemberInfo describes a member in the replicated state.
type MemberInfo struct {
	Peer   string    `json:"peer"`
	Name   string    `json:"name"`
	Role   string    `json:"role"` // the node role that the member was granted
	Joined time.Time `json:"joined"`
	Token  string    `json:"token,omitempty"` // ID of the join token with which the member joined
	Alive  bool      `json:"alive"`

	Hostname string `json:"hostname,omitempty"` // the agent's hostname
	AgentID  string `json:"agent_id,omitempty"`
	Address  string `json:"address,omitempty"`  // an IP address of the machine, if known
	Confined bool   `json:"confined,omitempty"` // see NodeView

	Pool      string            `json:"pool"`
	Labels    map[string]string `json:"labels,omitempty"` // trusted labels
	Temporary bool              `json:"temporary,omitempty"`
}

// Identifiers returns the member's names and IDs.
func (m MemberInfo) Identifiers() NodeIdentifiers {
	return NodeIdentifiers{
		Peer: identity.PeerID(m.Peer), Name: m.Name, Hostname: m.Hostname, Agent: m.AgentID, Address: m.Address,
		Confined: m.Confined,
	}
}

// UnreachableNode describes a node that did not respond.
type UnreachableNode struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}

// NodeResponses holds the responses of all nodes, sorted by node name.
type NodeResponses[T any] struct {
	Nodes       []T               `json:"nodes"`
	Unreachable []UnreachableNode `json:"away"`
}

// UnmarshalJSON lists a node with a malformed response as unreachable, so that it cannot hide the other responses.
func (r *NodeResponses[T]) UnmarshalJSON(data []byte) error {
	var raw struct {
		Nodes []json.RawMessage
		Away  []UnreachableNode
	}
	if err := json.Unmarshal(data, &raw); err != nil {
		return err
	}
	r.Nodes, r.Unreachable = make([]T, 0, len(raw.Nodes)), raw.Away
	for _, response := range raw.Nodes {
		var decoded T
		err := json.Unmarshal(response, &decoded)
		if err == nil {
			r.Nodes = append(r.Nodes, decoded)
			continue
		}
		from := struct{ Node string }{"(unknown)"}
		_ = json.Unmarshal(response, &from) // the response may not name its node
		reason := fmt.Sprintf("node %s returned a malformed response: %.200s", from.Node, err)
		r.Unreachable = append(r.Unreachable, UnreachableNode{Node: from.Node, Reason: reason})
	}
	return nil
}
