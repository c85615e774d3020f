package peers

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"muster/node/apitypes/address"
	"muster/offers/extension/pool"
	"muster/offers/registry"
	"muster/p2p/identity"
)

// Members returns the members in the replicated state, sorted by name.
func (p *Peers) Members() []MemberInfo {
	out := []MemberInfo{}
	p.quorum.Read(func(s *registry.State) {
		for _, m := range s.Members() {
			out = append(out, MemberInfo{
				Peer: m.GetPeerId(), Name: m.GetName(), Role: cmp.Or(m.GetRole(), registry.RoleAny), Joined: time.Unix(0, m.GetJoined()).UTC(), Token: m.GetTokenId(),
				Pool: cmp.Or(m.GetAssignment().GetPool(), pool.Default), Labels: m.GetAssignment().GetLabels(),
				Confined: s.Secured() && !registry.MayVote(m.GetRole()), Temporary: m.IsTemporary(),
			})
		}
	})
	agents := p.registeredAgents()
	for i := range out {
		agent := agents[out[i].Peer].GetInfo()
		d, known := p.mesh.Directory().SharedNode(identity.PeerID(out[i].Peer))
		out[i].Alive = known && d.Alive
		out[i].Name = cmp.Or(d.Name, out[i].Name) // the node may have been renamed since it joined
		out[i].Hostname, out[i].AgentID, out[i].Address = cmp.Or(agent.GetHostname(), d.Labels[HostLabel]), agent.GetId().GetValue(), address.String(d)
	}
	slices.SortFunc(out, func(a, b MemberInfo) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// IsTemporary reports whether a member is removed automatically after it disappears.
func (p *Peers) IsTemporary(peer string) (temporary bool) {
	p.quorum.Read(func(s *registry.State) { temporary = s.Member(peer).IsTemporary() })
	return temporary
}
