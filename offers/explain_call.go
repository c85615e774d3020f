package offers

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/allocator"
	"muster/offers/core/cluster"
	"muster/offers/core/explain"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/resource"
)

// explain replies with the reasons why a framework does not get more offers. It does not change the cluster's state.
// The Master supplies the reasons that concern the framework. The allocator supplies the reasons that concern agents.
//
// Only the leader can answer. Other nodes have only the view, which lacks the offer filters and the allocation order.
// They would also need a second implementation of the allocator's checks.
func (m *Master) explain(l cluster.Link, msg *protocol.Explain) {
	refuse := func(code uint32, text string) { m.Reply(l, msg.GetCallId(), code, text) }
	out := &protocol.Explanation{Agents: new(uint32(len(m.Agents))), AwaitedAgents: new(uint32(len(m.Recovered)))}
	answer := func() {
		m.SendToGateway(l, &protocol.MasterToGateway{Message: &protocol.MasterToGateway_Reply{Reply: &protocol.Reply{
			CallId: new(msg.GetCallId()), Code: proto.Uint32(cluster.StatusOK), Explanation: out,
		}}})
	}
	if msg.GetFramework() == "" {
		for _, f := range cluster.SortedValues(m.Frameworks) {
			out.Frameworks = append(out.Frameworks, explained(f))
		}
		answer()
		return
	}
	f, err := m.findFramework(msg.GetFramework())
	if err != nil {
		refuse(cluster.StatusNotFound, err.Error())
		return
	}
	out.Frameworks = []*protocol.Explanation_Framework{explained(f)}
	roles := f.Roles
	if msg.Role != nil {
		if roles = []string{msg.GetRole()}; !f.HasRoles(roles) {
			refuse(cluster.StatusBadRequest, fmt.Sprintf("role: framework %s is not subscribed to '%s'; its roles are %s", f.ID, msg.GetRole(), formatSet(f.Roles)))
			return
		}
	}
	agent := ""
	if msg.GetAgent() != "" {
		if agent, err = m.findAgent(msg.GetAgent()); err != nil {
			refuse(cluster.StatusNotFound, err.Error())
			return
		}
	}
	if len(roles) > explain.MaxScans {
		refuse(cluster.StatusBadRequest, fmt.Sprintf("role: specify one of the framework's %d roles", len(roles)))
		return
	}
	if !m.explains.Allow(m.Now, len(roles)) {
		m.ThrottleCall(l, msg.GetCallId(), fmt.Sprintf("rate limit exceeded: more than %d explanations per second", explain.MaxScans), time.Second)
		return
	}
	e := &explanation{m, f, agent}
	overQuota := m.checkRequestedQuota(f)
	for _, name := range roles {
		role := e.role(name)
		if overQuota != nil {
			explain.BlockRequests(role, explain.RequestExceedsQuota, overQuota.Error())
		}
		out.Roles = append(out.Roles, role)
	}
	answer()
}

// findFramework looks up a framework by its ID, its name or a prefix of its ID. A name or prefix must be unambiguous.
func (m *Master) findFramework(name string) (*cluster.Framework, error) {
	if f := m.Frameworks[name]; f != nil {
		return f, nil
	}
	if m.WasRemoved(name) {
		return nil, mesos.Errorf("framework: %s has been removed", name)
	}
	var found []string
	for _, f := range cluster.SortedValues(m.Frameworks) {
		if strings.HasPrefix(f.ID, name) || f.Info.GetName() == name {
			found = append(found, f.ID)
		}
	}
	id, err := uniqueMatch(found, name, "framework", "no framework has the ID or name")
	return m.Frameworks[id], err
}

// findAgent looks up a registered agent by its ID, its host name or a prefix of its ID, and returns the full ID. A host
// name or prefix must be unambiguous.
func (m *Master) findAgent(name string) (string, error) {
	if m.Agents[name] != nil {
		return name, nil
	}
	switch was := m.Registry.Agent(name); {
	case m.Recovered[name] != nil:
		return "", mesos.Errorf("agent: %s has not re-registered since the leader changed", name)
	case was.GetStatus() == registry.Agent_UNREACHABLE:
		return "", mesos.Errorf("agent: %s is unreachable", name)
	case was.GetStatus() == registry.Agent_GONE:
		return "", mesos.Errorf("agent: %s is gone", name)
	}
	var found []string
	for _, a := range cluster.SortedValues(m.Agents) {
		if strings.HasPrefix(a.ID, name) || a.Info.GetHostname() == name {
			found = append(found, a.ID)
		}
	}
	return uniqueMatch(found, name, "agent", "no registered agent has the ID or host name")
}

// uniqueMatch returns the only element of the slice found. It returns an error that mentions name if the slice is empty
// or has several elements.
func uniqueMatch(found []string, name, what, none string) (string, error) {
	switch len(found) {
	case 0:
		return "", mesos.Errorf("%s: %s '%s'", what, none, name)
	case 1:
		return found[0], nil
	}
	return "", mesos.Errorf("%s: '%s' is ambiguous; it matches %s", what, name, formatTruncatedSet(found))
}

// formatTruncatedSet is like formatSet, but shows at most five names.
func formatTruncatedSet(names []string) string {
	if len(names) > 5 {
		return formatSet(append(slices.Clone(names[:5]), "…"))
	}
	return formatSet(names)
}

func explained(f *cluster.Framework) *protocol.Explanation_Framework {
	return &protocol.Explanation_Framework{
		Id: new(f.ID), Name: new(f.Info.GetName()), State: new(string(standing(f))),
		Roles: f.Roles, SuppressedRoles: f.Suppressed, Requests: f.Requests,
	}
}

func standing(f *cluster.Framework) explain.ConnectionState {
	switch {
	case f.Active():
		return explain.Active
	case !f.Admitted() || f.Session != nil && !f.Session.Established:
		return explain.Admitting
	case f.Session != nil:
		return explain.Away
	case f.State == cluster.FrameworkAwaited:
		return explain.Awaited
	}
	return explain.Disconnected
}

// explanation holds the state for explaining why a framework does not get more offers.
type explanation struct {
	*Master
	framework *cluster.Framework
	agent     string // if set, the explanation covers only this agent
}

// inactiveReason returns the reason why none of an agent's resources are offered.
func (e *explanation) inactiveReason(id string) string {
	a := e.Agents[id]
	was := e.Registry.Agent(id)
	switch {
	case a == nil || a.Link == nil:
		return "disconnected"
	case was.GetDrainInfo() != nil:
		return strings.ToLower(was.GetDrainInfo().GetState().String())
	case was.GetDeactivated():
		return "deactivated"
	case a.DiskFull:
		return "its disk or kernel cannot run tasks"
	}
	return "being removed"
}

func (e *explanation) role(role string) *protocol.Explanation_Role {
	out := &protocol.Explanation_Role{Role: new(role), Outstanding: e.outstanding(role)}
	f := e.framework
	why, known := e.Allocator.Explain(e.Now, f.ID, role, e.agent, e.inactiveReason)
	if known {
		for _, finding := range why.Findings {
			out.Findings = append(out.Findings, e.finding(finding))
		}
		for _, h := range why.Holders {
			out.Holders = append(out.Holders, &protocol.Explanation_Holder{
				FrameworkId: new(h.Framework), Name: e.frameworkName(h.Framework), Role: new(h.Role),
				Agents: new(uint32(h.Agents)), Resources: h.Resources.Proto(),
			})
		}
	}
	situation := explain.Conditions{
		Connection: standing(f), Suppressed: slices.Contains(f.Suppressed, role), AwaitedAgents: why.AwaitedAgents,
		Agents: len(e.Agents),
	}
	out.Findings = append(situation.Obstacles(), out.Findings...)
	out.Verdict = new(strings.TrimSpace(e.roles.explainGuarantee(role) + " " + explain.Summarize(out)))
	return out
}

// frameworkName returns a framework's name, or nil if the framework is known only from agents' reports.
func (e *explanation) frameworkName(id string) *string {
	if f := e.Frameworks[id]; f != nil {
		return new(f.Info.GetName())
	}
	return nil
}

// outstanding summarizes the framework's outstanding offers for a role. It returns nil if there are none.
func (e *explanation) outstanding(role string) *protocol.Explanation_Outstanding {
	var sets []resource.Set
	n, oldest := 0, e.Now
	for _, o := range e.framework.SortedOffers() {
		if o.Role != role || e.agent != "" && o.Agent.ID != e.agent {
			continue
		}
		n++
		sets = append(sets, o.Resources.Scalars())
		if o.Created.Before(oldest) {
			oldest = o.Created
		}
	}
	if n == 0 {
		return nil
	}
	sum := resource.Sum(sets...)
	return &protocol.Explanation_Outstanding{
		Offers: new(uint32(n)), Resources: sum.Unallocate().Proto(), OldestSeconds: new(e.Now.Sub(oldest).Seconds()),
	}
}

func (e *explanation) finding(f allocator.Finding) *protocol.Explanation_Finding {
	out := &protocol.Explanation_Finding{Reason: new(f.Reason.String()), Agents: new(uint32(f.Agents))}
	if f.Detail != "" {
		out.Detail = new(f.Detail)
	}
	if f.ExpiresIn > 0 {
		out.EndsSeconds = new(f.ExpiresIn.Seconds())
	}
	for _, id := range f.Examples {
		example := &protocol.Explanation_Example{AgentId: new(id)}
		if a := e.Agents[id]; a != nil {
			example.Hostname = new(a.Info.GetHostname())
			example.Available = a.Available().Proto()
		}
		out.Examples = append(out.Examples, example)
	}
	return out
}
