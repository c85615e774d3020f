package placement

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/offers/acl"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
	"muster/offers/resource"
	"muster/offers/tenant"
)

// Machine is an agent with all its resources, whether they are in use or not.
type Machine struct {
	node         *Node
	all          resource.Set
	reservations []Reservation

	total, allocated []*mesos.Resource // see MachineOf and WithUsage
	closed           bool
	offline          bool     // see OfflineMachine
	faults           []string // see WithFaults
	headroom         RoleHeadroom
}

// Reservation holds the resources that a built-in scheduler has reserved on an agent for one instance.
type Reservation struct {
	Instance string
	Role     string
	Agent    string
	Host     string
	Ports    []uint64
	Volumes  []Volume
	Cost     tenant.Amounts // towards a quota; set only by MachineOf

	Generation     uint64 // of the volumes; 0 if unknown
	UndeletedIndex *int   // if the volumes have come back from the trash, the index that they had
}

// MachineOf returns the Machine for an agent. If known, total holds the agent's resources with all dynamic reservations
// applied.
func MachineOf(a *mesos.AgentInfo, total ...*mesos.Resource) Machine {
	all, err := resource.FromProto(a.GetResources())
	if err != nil {
		all = resource.Set{} // an agent with invalid resources is never offered either
	}
	m := Machine{node: NodeOf(a), all: all, total: total}
	_, reserved := splitReserved(total)
	for _, id := range slices.Sorted(maps.Keys(reserved)) {
		info := reserved[id][0].LastReservation()
		if info.GetPrincipal() != acl.BuiltInPrincipal {
			// Skip reservations that muster did not make. A real Marathon uses the same label, so the principal must
			// match too.
			continue
		}
		r := Reservation{Instance: id, Role: info.GetRole(), Agent: m.node.Agent, Host: m.node.Host}
		set := resource.Of(reserved[id]...)
		for n, name := range tenant.Resources {
			r.Cost[n] = set.Scalar(name)
		}
		for _, v := range set.PersistentVolumes().Proto() {
			r.Volumes, r.UndeletedIndex = append(r.Volumes, volumeOf(v)), generation.IndexOf(v)
		}
		slices.SortFunc(r.Volumes, func(a, b Volume) int { return strings.Compare(a.Path, b.Path) })
		for _, ports := range set.Ranges("ports") {
			for p := ports.Begin; p <= ports.End; p++ {
				r.Ports = append(r.Ports, p)
			}
		}
		m.reservations = append(m.reservations, r)
	}
	return m
}

// OfflineMachine returns the Machine for an agent that is not registered, but may return. It is only for Explain.
func OfflineMachine(a *mesos.AgentInfo) Machine {
	m := MachineOf(a)
	m.offline = true
	return m
}

// Reservations returns the machine's reservations for instances, sorted by instance ID.
func (m Machine) Reservations() []Reservation { return m.reservations }

// FindReservation returns the machine that has an instance's reservation. Its agent ID may have changed since it was made.
func FindReservation(machines []Machine, instance string) (Machine, Reservation, bool) {
	for _, m := range machines {
		if at := slices.IndexFunc(m.reservations, func(r Reservation) bool { return r.Instance == instance }); at >= 0 {
			return m, m.reservations[at], true
		}
	}
	return Machine{}, Reservation{}, false
}

// PermanentRefusal returns the reason why the machine can never run an instance, even when it is empty. It returns the
// zero Refusal if the instance would fit.
func (m Machine) PermanentRefusal(a *definition.App) Refusal {
	return (&Request{App: a}).permanentRefusal(m)
}

// PermanentRefusals returns Machine.PermanentRefusal for many machines. It compiles the constraints only once.
func PermanentRefusals(a *definition.App) func(Machine) Refusal {
	return (&Request{App: a}).permanentRefusal
}

func (r *Request) permanentRefusal(m Machine) Refusal {
	if why := r.unmetConstraint(m.node); why != "" {
		return Refusal{Agent: m.node.Agent, Host: m.node.Host, Reason: UnfulfilledConstraint, Text: why}
	}
	return m.sizeRefusal(r.App)
}

// sizeRefusal is the part of PermanentRefusal that compares resources.
func (m Machine) sizeRefusal(a *definition.App) Refusal {
	refuse := func(reason, format string, args ...any) Refusal {
		return Refusal{Agent: m.node.Agent, Host: m.node.Host, Reason: reason, Text: fmt.Sprintf(format, args...)}
	}
	parts := usable(m.all.AllocatableTo(a.Role), a)
	has := parts[0].Add(parts[1])
	if has.Empty() {
		return refuse(UnfulfilledRole, "nothing is reserved there for %s", strings.Join(a.AcceptedResourceRoles, ", "))
	}
	for _, n := range needs(a, true) {
		if all := has.Scalar(n.name); all < n.milli {
			return refuse(n.reason, "%s: the node has %g in total, but %g are needed", n.name, units(all), units(n.milli))
		}
	}
	if _, _, short := disks(has, a); short != "" {
		return refuse(InsufficientDisk, "%s", short)
	}
	for _, p := range hostPorts(a) {
		if p > anyPort && !containsPort(has.Ranges("ports"), uint64(p)) {
			return refuse(InsufficientPorts,
				"port %d is outside the node's %s; see its `resources` setting", p, has.Named("ports"))
		}
	}
	return Refusal{}
}

const outOfService = "the node is out of service or disconnected"

// Explain extends the refusals that were collected from offers. It adds an entry for each machine that can never run
// the definition, replacing any existing refusal for the same agent. New entries get the timestamp given in the
// parameter since. If only offline machines could run the definition, it returns only entries for them.
// It also adds the causes that offers do not reveal: a role's quota, and a node that is unfit or out of service.
func Explain(a *definition.App, images ImageSupport, refusals []Refusal, machines []Machine, since time.Time) []Refusal {
	var never, awaited, closed []Refusal
	online, hasVolume := 0, map[string]bool{}
	for _, r := range refusals {
		hasVolume[r.Agent] = r.Reason == NoReservation
	}
	permanentRefusal := PermanentRefusals(a)
	for _, m := range machines {
		r := permanentRefusal(m)
		if why := images.Mismatch(m.node); why != "" && r.Reason != UnfulfilledConstraint {
			r = Refusal{Agent: m.node.Agent, Host: m.node.Host, Reason: UnfulfilledConstraint, Text: why}
		}
		switch {
		case !m.offline && r.Reason == InsufficientDisk && hasVolume[r.Agent]: // the instance needs no new volume
			online++
		case !m.offline:
			online++
			if r.Reason != "" {
				never = append(never, r)
			} else if m.closed {
				closed = append(closed, Refusal{
					Agent: m.node.Agent, Host: m.node.Host, Time: since, Reason: UnfulfilledConstraint,
					Text: cmp.Or(m.Fault(a), outOfService),
				})
			}
		case r.Reason == "":
			awaited = append(awaited, Refusal{
				Agent: m.node.Agent, Host: m.node.Host, Time: since, Reason: UnfulfilledConstraint,
				Text: "the node is offline: waiting for it to return",
			})
		}
	}
	if len(never) == online && len(awaited) > 0 {
		for n, r := range awaited { // an existing refusal is more specific, as for an instance's volume
			if at := slices.IndexFunc(refusals, func(old Refusal) bool { return old.Agent == r.Agent }); at >= 0 {
				awaited[n] = refusals[at]
			}
		}
		return awaited
	}
	position := make(map[string]int, len(refusals))
	for at, r := range refusals {
		position[r.Agent] = at
	}
	for _, m := range machines {
		switch at, known := position[m.node.Agent]; {
		case known && m.Fault(a) != "" && refusals[at].IsShortage():
			refusals[at].Reason = UnfulfilledConstraint
			refusals[at].Text = m.Fault(a)
		case known && refusals[at].Unoffered && m.closed:
			refusals[at].Text += "; " + outOfService
		case known && refusals[at].IsShortage():
			refusals[at] = cmp.Or(m.quotaRefusal(a, refusals[at].Time), refusals[at])
		case len(refusals) == 0 && !a.IsGlobal(): // a role at its limit may get no offers
			if r := m.quotaRefusal(a, since); r.Reason != "" {
				refusals = append(refusals, r)
			}
		}
	}
	if len(never)+len(closed) == online && !a.IsGlobal() { // only the closed machines are suitable
		for _, r := range closed {
			if _, known := position[r.Agent]; !known {
				refusals = append(refusals, r)
			}
		}
	}
	for _, r := range never {
		r.Time, r.Never = since, len(never) == online
		if at, known := position[r.Agent]; known {
			r.Time = refusals[at].Time
			refusals[at] = r
		} else if !a.IsGlobal() { // a global service has a refusal for each node that it waits for
			refusals = append(refusals, r)
		}
	}
	return refusals
}
