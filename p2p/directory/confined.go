package directory

import (
	"maps"
	"slices"
	"strings"

	"muster/p2p/identity"
)

// Labels of a record that a confined member cannot choose freely.
const (
	RoleLabel  = "role"
	AgentLabel = "agent"
)

// confinement holds the facts against which the records of confined members are checked.
type confinement struct {
	confines func(role string) bool // nil if no member is confined
	agents   map[string]identity.PeerID

	ownerChanges uint64 // how often agents has changed
}

// Confine sets the function that reports whether members with a node role are confined. It must be called before the
// directory is shared.
func (d *Directory) Confine(confines func(role string) bool) { d.confines = confines }

// Confines reports whether the holder of a certificate is confined. The certificate may be nil.
func (d *Directory) Confines(c *identity.Certificate) bool {
	return c != nil && d.confines != nil && d.confines(c.Role)
}

// SetAgentOwners records the node of each agent ID, according to the leader.
func (d *Directory) SetAgentOwners(owners map[string]identity.PeerID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !maps.Equal(d.agents, owners) {
		d.ownerChanges++
	}
	d.agents = owners
}

// correctClaims gives a confined member the name and role in its certificate. It drops an agent ID or host name
// that would attract the requests for another node. It copies the labels before it changes them. The caller must hold
// d.mu.
func (d *Directory) correctClaims(n *Node, c *identity.Certificate) {
	if n.Confined = d.Confines(c); !n.Confined {
		return
	}
	if n.Name = c.Name; n.Labels == nil {
		n.Labels = map[string]string{}
	}
	if !d.confines(n.Labels[RoleLabel]) {
		n.Labels = maps.Clone(n.Labels)
		n.Labels[RoleLabel] = c.Role
	}
	// The owner of an agent that has just registered is not known yet. Every agent ID contains "-S".
	agent := n.Labels[AgentLabel]
	if owner := d.agents[agent]; owner != n.Peer && (owner != "" || !strings.Contains(agent, "-S") || d.isNodeName(agent)) {
		n.Labels = withoutLabel(n.Labels, AgentLabel)
	}
	if host := n.Labels[HostLabel]; !strings.EqualFold(host, n.Name) && d.isNodeName(host) {
		n.Labels = withoutLabel(n.Labels, HostLabel)
	}
}

func withoutLabel(labels map[string]string, key string) map[string]string {
	if _, present := labels[key]; present {
		labels = maps.Clone(labels)
		delete(labels, key)
	}
	return labels
}

// isNodeName reports whether a member has a name and is entitled to it. The caller must hold d.mu.
func (d *Directory) isNodeName(name string) bool {
	return slices.ContainsFunc(d.names[strings.ToLower(name)], func(p identity.PeerID) bool {
		a := d.entries[p].record
		if d.Confines(a.Signer) {
			return strings.EqualFold(a.Signer.Name, name)
		}
		return strings.EqualFold(a.Record.Name, name)
	})
}
