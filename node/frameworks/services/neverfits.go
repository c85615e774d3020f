package services

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/app"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Machine is an agent with all that it has, whoever uses it now.
type Machine struct {
	agent string
	node  *node
	all   resource.Set
}

// MachineOf returns the one that an agent has told of.
func MachineOf(a *mesos.AgentInfo) Machine {
	all, err := resource.FromProto(a.GetResources())
	if err != nil {
		all = resource.Set{} // it offers nothing either
	}
	return Machine{a.GetId().GetValue(), nodeOf(&mesos.Offer{Hostname: a.Hostname, Attributes: a.GetAttributes(), Domain: a.GetDomain()}), all}
}

// Never says why a machine could not run an instance of an App even if nothing else ran there; no Reason: it could.
func (m Machine) Never(a *app.App) Refusal {
	r := Refusal{Agent: m.agent, Host: m.node.host}
	for _, c := range a.Constraints {
		if r.Text = (&Scheduler{}).unfulfilled(&Service{Active: a}, c, m.node); r.Text != "" {
			r.Reason = UnfulfilledConstraint
			return r
		}
	}
	var has resource.Set
	for _, part := range usable(m.all.AllocatableTo(a.Role), a) {
		has = has.Add(part)
	}
	if has.Empty() {
		r.Reason, r.Text = UnfulfilledRole, "nothing is reserved there for "+strings.Join(a.AcceptedResourceRoles, ", ")
		return r
	}
	for _, n := range needs(a, true) {
		if all := has.Scalar(n.name); all < n.milli {
			r.Reason, r.Text = n.reason, fmt.Sprintf("%s: it has %g in all, and %g are needed", n.name, float64(all)/resource.Milli, float64(n.milli)/resource.Milli)
			return r
		}
	}
	if _, _, short := disks(has, a); short != "" {
		r.Reason, r.Text = InsufficientDisk, short
		return r
	}
	free := has.Ranges("ports")
	for _, p := range wanted(a) {
		if p > 0 && !slices.ContainsFunc(free, func(r resource.Range) bool { return r.Begin <= uint64(p) && uint64(p) <= r.End }) {
			r.Reason, r.Text = InsufficientPorts, fmt.Sprintf("port %d is none of those that it offers, %s: `resources` in its settings names them", p, has.Named("ports"))
			return r
		}
	}
	return Refusal{}
}

// Explain adds to a service's refusals what machines can never do for it, whatever else they were offered for.
func (st *Status) Explain(machines []Machine) {
	st.Refusals = Explain(st.App, st.Refusals, machines, st.Since)
}

// Explain returns what nodes have refused an App, with what machines can never do for it since a time.
func Explain(a *app.App, refusals []Refusal, machines []Machine, since time.Time) []Refusal {
	var never []Refusal
	for _, m := range machines {
		if r := m.Never(a); r.Reason != "" {
			never = append(never, r)
		}
	}
	for _, r := range never {
		r.Time, r.Never = since, len(never) == len(machines)
		if at := slices.IndexFunc(refusals, func(o Refusal) bool { return o.Agent == r.Agent }); at >= 0 {
			r.Time = refusals[at].Time
			refusals[at] = r
		} else {
			refusals = append(refusals, r)
		}
	}
	return refusals
}
