package view

import (
	"maps"
	"slices"

	"muster/offers/capability"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
	"muster/offers/resource"
)

// Role holds the quota and resource usage of one role. The usage includes that of all descendant roles.
type Role struct {
	Name       string
	Weight     float64
	Guarantees resource.Quantities
	Limits     resource.Limits
	Consumed   resource.Quantities  // usage against the quota: Reserved plus unreserved, non-revocable allocations
	Unmet      resource.Quantities  // the part of Guarantees that is neither consumed nor available on active agents
	Allocated  resource.Quantities  // in use by tasks and executors
	Offered    resource.Quantities  // in outstanding offers
	Reserved   resource.Quantities  // reserved on agents, whether or not in use
	Frameworks []*mesos.FrameworkID // frameworks subscribed to the role
}

// Roles returns all known roles and their ancestors, sorted by name. A role is known if it has a subscribed framework,
// allocated or offered resources, a reservation, a quota or a weight.
// Mesos: src/master/master.cpp, Master::knownRoles.
func (v *View) Roles() []*Role {
	t, guaranteed := tree{}, false
	for _, r := range v.roles.values() {
		t.role(r.GetName()).Weight = r.GetWeight()
	}
	for _, c := range v.quotas.values() {
		r := t.role(c.GetRole())
		r.Guarantees, r.Limits = resource.QuantitiesOf(c.GetGuarantees()), resource.LimitsOf(c.GetLimits())
		guaranteed = guaranteed || !r.Guarantees.Empty()
	}
	for _, f := range v.Frameworks() {
		t.addFramework(f)
	}
	var unused resource.Quantities
	for _, a := range v.Agents() {
		t.addReservations(a.GetTotalResources())
		if guaranteed && a.GetActive() && !a.GetDeactivated() {
			total := resource.Of(a.GetTotalResources()...)
			used := resource.Of(a.GetAllocatedResources()...).Unreserved().NonRevocable().Quantities()
			unused = unused.Add(total.Unreserved().NonRevocable().Quantities().Sub(used))
		}
	}
	out := make([]*Role, 0, len(t))
	for _, name := range slices.Sorted(maps.Keys(t)) {
		r := t[name]
		r.Unmet = r.Guarantees.Sub(r.Consumed).Sub(unused)
		out = append(out, r)
	}
	return out
}

// tree maps role names to roles. It also contains the ancestors of every role.
type tree map[string]*Role

func (t tree) role(name string) *Role {
	r := t[name]
	if r == nil {
		r = &Role{Name: name, Weight: 1}
		t[name] = r
		if parent := resource.ParentRole(name); parent != "" {
			t.role(parent)
		}
	}
	return r
}

// each calls a function for the named role and each of its ancestors.
func (t tree) each(name string, do func(*Role)) {
	for ; name != ""; name = resource.ParentRole(name) {
		do(t.role(name))
	}
}

func (t tree) addFramework(f *master.Response_GetFrameworks_Framework) {
	for _, name := range capability.Roles(f.GetFrameworkInfo()) {
		r := t.role(name)
		r.Frameworks = append(r.Frameworks, f.GetFrameworkInfo().GetId())
	}
	allocated, offered := resource.Of(f.GetAllocatedResources()...), resource.Of(f.GetOfferedResources()...)
	for _, name := range allocated.AllocatedRoles() {
		set := allocated.AllocatedTo(name)
		all, loose := set.Quantities(), set.Unreserved().NonRevocable().Quantities()
		t.each(name, func(r *Role) {
			r.Allocated, r.Consumed = r.Allocated.Add(all), r.Consumed.Add(loose)
		})
	}
	for _, name := range offered.AllocatedRoles() {
		q := offered.AllocatedTo(name).Quantities()
		t.each(name, func(r *Role) { r.Offered = r.Offered.Add(q) })
	}
}

// addReservations reads only the amounts, because converting labels and volume IDs for thousands of agents is slow.
func (t tree) addReservations(total []*mesos.Resource) {
	byRole, amount := map[string]resource.Quantities{}, &mesos.Resource{}
	for _, r := range total {
		name := r.GetRole()
		if stack := r.GetReservations(); len(stack) > 0 {
			name = stack[len(stack)-1].GetRole()
		}
		if name != "*" {
			amount.Name, amount.Type, amount.Scalar, amount.Ranges, amount.Set = r.Name, r.Type, r.Scalar, r.Ranges, r.Set
			byRole[name] = byRole[name].Add(resource.Of(amount).Quantities())
		}
	}
	for name, q := range byRole {
		t.each(name, func(r *Role) {
			r.Reserved, r.Consumed = r.Reserved.Add(q), r.Consumed.Add(q)
		})
	}
}

// GetRoles returns the payload of GET_ROLES.
func (v *View) GetRoles() *master.Response_GetRoles {
	out := &master.Response_GetRoles{}
	for _, r := range v.Roles() {
		out.Roles = append(out.Roles, &mesos.Role{
			Name: new(r.Name), Weight: new(r.Weight), Frameworks: r.Frameworks,
			Resources: r.Allocated.Add(r.Offered).Proto(),
		})
	}
	return out
}

// GetWeights returns the payload of GET_WEIGHTS, which lists the explicitly set weights.
func (v *View) GetWeights() *master.Response_GetWeights {
	return &master.Response_GetWeights{WeightInfos: v.Weights()}
}

// Weights returns the explicitly set weights, sorted by role.
func (v *View) Weights() []*mesos.WeightInfo {
	var out []*mesos.WeightInfo
	for _, r := range v.roles.values() {
		out = append(out, &mesos.WeightInfo{Role: r.Name, Weight: r.Weight})
	}
	return out
}

// GetQuota returns the payload of GET_QUOTA.
func (v *View) GetQuota() *master.Response_GetQuota {
	return &master.Response_GetQuota{Status: v.Quota()}
}

// Quota returns the quotas, sorted by role. It also reports their guarantees in the legacy QuotaInfo format.
// Mesos: src/master/quota_handler.cpp, QuotaHandler::_status.
func (v *View) Quota() *quota.QuotaStatus {
	s := &quota.QuotaStatus{}
	for _, c := range v.quotas.values() {
		s.Configs = append(s.Configs, c)
		s.Infos = append(s.Infos, &quota.QuotaInfo{Role: c.Role, Guarantee: resource.QuantitiesOf(c.GetGuarantees()).Proto()})
	}
	return s
}

// mayBeReserved covers both formats of a reservation.
func mayBeReserved(r *mesos.Resource) bool { return len(r.GetReservations()) > 0 || r.GetRole() != "*" }
