package directory

import "muster/p2p/identity"

// Labels of a record that a confined member cannot choose freely.
const (
	RoleLabel  = "role"
	AgentLabel = "agent"
)

// confinement holds the facts against which the records of confined members are checked.
type confinement struct {
	confines func(role string) bool // nil if no member is confined
	agents   map[string]identity.PeerID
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
	d.agents = owners
}

// correctClaims gives a confined member the name and role in its certificate, and drops another node's agent ID.
func (d *Directory) correctClaims(n *Node, c *identity.Certificate) {
	if n.Confined = d.Confines(c); !n.Confined {
		return
	}
	if n.Name = c.Name; n.Labels == nil {
		n.Labels = map[string]string{}
	}
	if !d.confines(n.Labels[RoleLabel]) {
		n.Labels[RoleLabel] = c.Role
	}
	if owner := d.agents[n.Labels[AgentLabel]]; owner != "" && owner != n.Peer {
		delete(n.Labels, AgentLabel)
	}
}
