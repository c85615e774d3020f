package peers

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"muster/offers/registry"
	"muster/p2p/identity"
)

// MemberInfo is one member in the registry.
type MemberInfo struct {
	Peer   string    `json:"peer"`
	Name   string    `json:"name"`
	Role   string    `json:"role"` // what it may do
	Joined time.Time `json:"joined"`
	Token  string    `json:"token,omitempty"` // the ID of the one that it joined with
	Alive  bool      `json:"alive"`

	Hostname string `json:"hostname,omitempty"` // of its agent
	AgentID  string `json:"agent_id,omitempty"`
	Address  string `json:"address,omitempty"` // an IP of its machine, while it is known
}

// Called is what the member is known by.
func (m MemberInfo) Called() Called {
	return Called{Peer: identity.PeerID(m.Peer), Name: m.Name, Hostname: m.Hostname, Agent: m.AgentID, Address: m.Address}
}

// Members are those in the registry, by their names.
func (p *Peers) Members() []MemberInfo {
	out := []MemberInfo{}
	p.quorum.Read(func(s *registry.State) {
		for _, m := range s.Members() {
			out = append(out, MemberInfo{
				Peer: m.GetPeerId(), Name: m.GetName(), Role: cmp.Or(m.GetRole(), registry.RoleAny), Joined: time.Unix(0, m.GetJoined()).UTC(), Token: m.GetTokenId(),
			})
		}
	})
	agents := p.registeredAgents()
	for i := range out {
		agent := agents[out[i].Peer].GetInfo()
		d, known := p.mesh.Directory().Node(identity.PeerID(out[i].Peer))
		out[i].Alive = known && d.Alive
		out[i].Name = cmp.Or(d.Name, out[i].Name) // it may have another since it joined
		out[i].Hostname, out[i].AgentID, out[i].Address = cmp.Or(agent.GetHostname(), d.Labels[HostLabel]), agent.GetId().GetValue(), machineAddress(d)
	}
	slices.SortFunc(out, func(a, b MemberInfo) int { return strings.Compare(a.Name, b.Name) })
	return out
}
