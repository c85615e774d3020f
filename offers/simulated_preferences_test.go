package offers

import (
	"slices"

	"strconv"

	"muster/offers/core/cluster"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
)

// simMachine describes the resources and attributes of a simulated agent.
type simMachine struct{ resources, rack, domain string }

// simMachines lists the kinds of simulated machines. The leader is in the region "near".
var simMachines = []simMachine{
	{"cpus:4;mem:1024;disk:20;ports:[31000-31009]", "r1", "near/a"},
	{"cpus:4;mem:1024;disk:20;ports:[31000-31009];gpus:1", "r1", "near/b"},
	{"cpus:2;mem:2048;disk:20;cpus(a):1;mem(a):100", "r2", "near/a"},
	{"cpus:4;mem:1024;disk:20;ports:[31000-31009]", "r2", "far/a"},
}

func (m simMachine) info(peer string) *mesos.AgentInfo {
	return &mesos.AgentInfo{Hostname: &peer, Domain: domain(m.domain), Attributes: []*mesos.Attribute{
		{Name: new("rack"), Type: mesos.Value_TEXT.Enum(), Text: &mesos.Value_Text{Value: &m.rack}},
		attribute("muster.pool:lab"),
	}}
}

// simRoles are the roles that frameworks use and whose quotas are checked.
var simRoles = []string{"a", "b", "a/b"}

// simConstraints are offer constraints, each with an equivalent Go predicate.
var simConstraints = []struct {
	groups []*scheduler.OfferConstraints_RoleConstraints_Group
	holds  func(peer string, m simMachine) bool
}{
	{nil, func(string, simMachine) bool { return true }},
	{anyOf(is("rack", "r1")), func(_ string, m simMachine) bool { return m.rack == "r1" }},
	{anyOf(is("HOSTNAME", "p0"), is("HOSTNAME", "p2")), func(peer string, _ simMachine) bool { return peer == "p0" || peer == "p2" }},
	{anyOf(is("ZONE", "a")), func(_ string, m simMachine) bool { return m.domain != "near/b" }},
	{anyOf(fits("rack", "r[2-9]")), func(_ string, m simMachine) bool { return m.rack == "r2" }},
}

func anyOf(conditions ...*scheduler.AttributeConstraint) (groups []*scheduler.OfferConstraints_RoleConstraints_Group) {
	for _, c := range conditions {
		groups = append(groups, &scheduler.OfferConstraints_RoleConstraints_Group{AttributeConstraints: []*scheduler.AttributeConstraint{c}})
	}
	return groups
}

func selector(name string) *scheduler.AttributeConstraint_Selector {
	if pseudo, some := scheduler.AttributeConstraint_Selector_PseudoattributeType_value[name]; some {
		return &scheduler.AttributeConstraint_Selector{Selector: &scheduler.AttributeConstraint_Selector_PseudoattributeType_{
			PseudoattributeType: scheduler.AttributeConstraint_Selector_PseudoattributeType(pseudo)}}
	}
	return &scheduler.AttributeConstraint_Selector{Selector: &scheduler.AttributeConstraint_Selector_AttributeName{AttributeName: name}}
}

func is(name, value string) *scheduler.AttributeConstraint {
	return &scheduler.AttributeConstraint{Selector: selector(name), Predicate: &scheduler.AttributeConstraint_Predicate{
		Predicate: &scheduler.AttributeConstraint_Predicate_TextEquals_{TextEquals: &scheduler.AttributeConstraint_Predicate_TextEquals{Value: &value}}}}
}

func fits(name, pattern string) *scheduler.AttributeConstraint {
	return &scheduler.AttributeConstraint{Selector: selector(name), Predicate: &scheduler.AttributeConstraint_Predicate{
		Predicate: &scheduler.AttributeConstraint_Predicate_TextMatches_{TextMatches: &scheduler.AttributeConstraint_Predicate_TextMatches{Regex: &pattern}}}}
}

// offerConstraints returns the constraints that the framework subscribes with.
func (f *simFramework) offerConstraints() *scheduler.OfferConstraints {
	c := &scheduler.OfferConstraints{RoleConstraints: map[string]*scheduler.OfferConstraints_RoleConstraints{}}
	for _, role := range f.roles {
		if groups := simConstraints[f.wants].groups; groups != nil {
			c.RoleConstraints[role] = &scheduler.OfferConstraints_RoleConstraints{Groups: groups}
		}
	}
	return c
}

// simCapabilities are the capabilities that a framework may lack.
var simCapabilities = []mesos.FrameworkInfo_Capability_Type{mesos.FrameworkInfo_Capability_SHARED_RESOURCES, mesos.FrameworkInfo_Capability_REVOCABLE_RESOURCES,
	mesos.FrameworkInfo_Capability_GPU_RESOURCES, mesos.FrameworkInfo_Capability_REGION_AWARE}

// changePreferences picks new roles, constraints and capabilities for a framework, and returns the UPDATE_FRAMEWORK
// call.
func (s *simulation) changePreferences(f *simFramework) *scheduler.Call {
	f.roles = [][]string{{"a"}, {"b"}, {"a/b", "b"}, {"a", "b"}}[s.r.IntN(4)]
	f.lacks = simCapabilities[s.r.IntN(len(simCapabilities))]
	if f.wants = 0; s.r.IntN(2) == 0 {
		f.wants = s.r.IntN(len(simConstraints))
	}
	return f.updateFramework()
}

func (f *simFramework) updateFramework() *scheduler.Call {
	return &scheduler.Call{Type: scheduler.Call_UPDATE_FRAMEWORK.Enum(),
		UpdateFramework: &scheduler.Call_UpdateFramework{FrameworkInfo: f.info(), OfferConstraints: f.offerConstraints()}}
}

// request returns a random REQUEST call. It may be empty, name an agent, or ask for more than any agent has.
func (s *simulation) request(f *simFramework) *scheduler.Call {
	call := &scheduler.Call{Type: scheduler.Call_REQUEST.Enum(), Request: &scheduler.Call_Request{}}
	for range s.r.IntN(3) {
		r := &mesos.Request{Resources: s.set([]string{"cpus:2", "cpus:1;mem:200", "mem:1500", "cpus:3;disk:5", "cpus:99"}[s.r.IntN(5)]).Proto()}
		if s.r.IntN(3) == 0 {
			r.AgentId = cluster.AgentID(s.agents[s.r.IntN(len(s.agents))].id)
		}
		call.Request.Requests = append(call.Request.Requests, r)
	}
	return call
}

// checkOffers checks each new offer against the framework's roles, constraints, capabilities, requests and quota.
func (s *simulation) checkOffers() {
	m := s.w.core
	if s.leader != m {
		s.leader, s.checked = m, 0
	}
	for ; s.checked < m.IDs.Offers; s.checked++ {
		o := s.w.core.Offers[offerName(m, s.checked)]
		if o == nil {
			continue // rescinded in the same step
		}
		f, machine, peer := o.Framework, s.machine(o.Agent), o.Agent.Info.GetHostname()
		constraints := f.Constraints.GetRoleConstraints()[o.Role].GetGroups()
		set := o.Resources
		switch {
		case !slices.Contains(f.Info.GetRoles(), o.Role) || slices.Contains(f.Suppressed, o.Role):
			s.t.Fatalf("framework %s got offer %s for inactive role %s (roles %v, suppressed %v)",
				f.ID, o.ID, o.Role, f.Info.GetRoles(), f.Suppressed)
		case !s.suits(f, peer, machine, constraints):
			s.t.Fatalf("framework %s (capabilities %v, constraints %v) was offered unsuitable agent %s (%v)",
				f.ID, f.Info.GetCapabilities(), constraints, peer, machine)
		case !f.Caps.Revocable && !set.Revocable().Empty(), !f.Caps.Shared && !set.Shared().Empty():
			s.t.Fatalf("framework %s with capabilities %v was offered resources it does not support: %s",
				f.ID, f.Info.GetCapabilities(), set)
		case meets(s.exchange, o.Agent.ID, set) && set.Equal(resource.Of(s.exchange[0].GetResources()...)):
		case len(f.Requests) > 0 && !meets(f.Requests, o.Agent.ID, set) && s.requestsSatisfiable(f, o.Role):
			s.t.Fatalf("framework %s requested %v, but was offered %s on agent %s instead", f.ID, f.Requests, set, peer)
		}
		s.checkQuota(o)
	}
}

func offerName(m *Master, number int) string {
	return m.Config.MasterID + "-O" + strconv.Itoa(number)
}

func (s *simulation) machine(a *cluster.Agent) simMachine {
	i := slices.IndexFunc(s.agents, func(o *simAgent) bool { return o.peer == a.Info.GetHostname() })
	return simMachines[i]
}

// suits reports whether a framework's capabilities and constraints allow offers for a machine.
func (s *simulation) suits(f *cluster.Framework, peer string, m simMachine, constraints []*scheduler.OfferConstraints_RoleConstraints_Group) bool {
	if !s.inPool(f.Info, peer) {
		return false
	}
	if m.domain[:4] != "near" && !f.Caps.RegionAware || s.set(m.resources).Scalar("gpus") > 0 && !f.Caps.GPU {
		return false
	}
	for _, c := range simConstraints {
		if slices.EqualFunc(c.groups, constraints, func(x, y *scheduler.OfferConstraints_RoleConstraints_Group) bool { return proto.Equal(x, y) }) {
			return c.holds(peer, m)
		}
	}
	s.t.Fatalf("no framework has the preference %v", constraints)
	return false
}

// meets reports whether the resources on the given agent satisfy one of the requests.
func meets(requests []*mesos.Request, agent string, set resource.Set) bool {
	return slices.ContainsFunc(requests, func(r *mesos.Request) bool {
		return (r.GetAgentId().GetValue() == "" || r.GetAgentId().GetValue() == agent) &&
			set.Quantities().Contains(resource.Of(r.GetResources()...).Quantities())
	})
}

// requestsSatisfiable reports whether an idle cluster could satisfy at least one of a framework's requests in the given
// role.
func (s *simulation) requestsSatisfiable(f *cluster.Framework, role string) bool {
	m := s.w.core
	for _, a := range m.Agents {
		set := a.Capacity().AllocatableTo(role)
		if !f.Caps.Revocable {
			set = set.NonRevocable()
		}
		if !f.Caps.Shared {
			set = set.NonShared()
		}
		for _, name := range simRoles {
			if name == role || resource.IsBelow(role, name) {
				limits, err := resource.LimitsFromProto(m.Registry.Quota(name).GetLimits())
				if err != nil {
					s.t.Fatal(err)
				}
				set = set.Chop(limits)
			}
		}
		if m.Offerable(a) && meets(f.Requests, a.ID, set) &&
			s.suits(f, a.Info.GetHostname(), s.machine(a), f.Constraints.GetRoleConstraints()[role].GetGroups()) {
			return true
		}
	}
	return false
}
