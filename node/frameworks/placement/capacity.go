package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// These methods predict what an agent's offers will allow, so that a request can be rejected before it stops anything.

// WithUsage returns the machine with the resources that its tasks use. closed means that it gets no new tasks.
func (m Machine) WithUsage(allocated []*mesos.Resource, closed bool) Machine {
	m.allocated, m.closed = allocated, closed
	return m
}

// WithFaults returns the machine with the reasons for which its agent withholds resources.
func (m Machine) WithFaults(faults []string) Machine {
	m.faults = faults
	return m
}

// Fault returns the fault that keeps a definition's tasks off the machine, or "".
func (m Machine) Fault(a *definition.App) string {
	if m.closed && len(m.faults) > 0 {
		return strings.Join(m.faults, "; ")
	}
	return m.node.UnavailableNetwork(a)
}

// Node returns the machine's agent.
func (m Machine) Node() Node { return *m.node }

// free returns the resources that are neither reserved nor in use.
func (m Machine) free() resource.Set {
	return resource.Of(m.total...).NonRevocable().Unreserved().Sub(resource.Of(m.allocated...).Unallocate().Unreserved())
}

// FreeCPUs returns the CPUs that are neither reserved nor in use.
func (m Machine) FreeCPUs() float64 { return units(m.free().Scalar("cpus")) }

// UnsuitableReason returns why a new instance with volumes cannot be placed on the machine now, or "" if it can.
func (m Machine) UnsuitableReason(now time.Time, r *Request) string {
	return cmp.Or(m.UnavailableReason(), (&Offer{Node: m.node, Role: r.App.Role, free: m.free()}).check(now, r).Text)
}

// UnsuitableReasonWith is like UnsuitableReason for an instance that gets the volumes of a reservation on the machine.
func (m Machine) UnsuitableReasonWith(now time.Time, r *Request, instance string) string {
	_, shortage := m.Shortage(r.App, []string{instance})
	return cmp.Or(m.UnavailableReason(), (&Offer{Node: m.node, Role: r.App.Role}).checkNode(now, r).Text, shortage)
}

// FitsInPlaceOf reports whether an instance of next would have enough resources on the machine if an instance of old,
// which has the given host ports, stopped there. Neither may have persistent volumes.
func (m Machine) FitsInPlaceOf(next, old *definition.App, ports []uint64) bool {
	if m.closed || next.Revocable != old.Revocable || m.PermanentRefusal(next).Reason != "" {
		return false
	}

	free := m.free()
	released := needs(old, false)
	for n, wanted := range needs(next, false) {
		if wanted.milli > free.Scalar(wanted.name)+released[n].milli {
			return false
		}
	}
	for _, p := range hostPorts(next) {
		if p > anyPort && !slices.Contains(ports, uint64(p)) && !containsPort(free.Ranges("ports"), uint64(p)) {
			return false
		}
	}
	return true
}

// UnavailableReason returns why no task can start on the machine, or "".
func (m Machine) UnavailableReason() string {
	if m.closed {
		return "it is drained, deactivated or disconnected"
	}
	return ""
}

// UnmetConstraint returns why the request's constraints exclude the machine, or "".
func (m Machine) UnmetConstraint(r *Request) string { return r.ExclusionReason(m.node) }

// Shortage returns what the machine lacks to resize the reservations of the given instances to a definition. It returns
// the definition's field and a description, or two empty strings.
func (m Machine) Shortage(a *definition.App, instances []string) (field, text string) {
	_, reserved := splitReserved(m.total)
	o := &Offer{Node: m.node, free: m.free()}
	for _, id := range instances {
		held := resource.Of(reserved[id]...)
		volumes := held.PersistentVolumes()
		if volumes.Empty() {
			continue // the agent has not created them yet
		}
		for _, want := range persistent(a) {
			for _, r := range volumes.Proto() {
				more := milli(want.Size) - milli(volumeOf(r).Size)
				if volumeOf(r).Path != want.path || more <= 0 {
					continue
				}
				addition := resource.Of(additionTo(r, more)).StripReservations()
				if !o.free.Contains(addition) {
					return "volumes", fmt.Sprintf("%g MiB more disk are needed to grow %s", units(more), want.path)
				}
				o.free = o.free.Sub(addition)
			}
		}
		for _, n := range needs(a, false) {
			part, missing := takeFrom([]resource.Set{held.Sub(volumes), o.free}, n.name, n.milli)
			if missing > 0 {
				return n.name, fmt.Sprintf("%s: at most %g are available, not %g", n.name, units(n.milli-missing), units(n.milli))
			}
			o.free = o.free.Sub(part.Unreserved())
		}
		ports := slices.Concat(held.Ranges("ports"), o.free.Ranges("ports"))
		if _, short := pickPorts(ports, hostPorts(a), nil, nil); short != "" {
			return "ports", short
		}
	}
	return "", ""
}
