package registry

import (
	"slices"

	"muster/offers/mesos"
	"muster/offers/mesos/maintenance"
)

// Windows maps each machine in a maintenance schedule to the period during which it will be out of service.
type Windows map[MachineKey]*mesos.Unavailability

// WindowsOf returns the windows of a schedule, by machine.
func WindowsOf(s *maintenance.Schedule) Windows {
	out := Windows{}
	for _, w := range s.GetWindows() {
		for _, id := range w.GetMachineIds() {
			out[MachineKeyOf(id)] = w.GetUnavailability()
		}
	}
	return out
}

// ForHost returns the planned unavailability of a host's machine, or nil if there is none. If several windows match, it
// returns the earliest.
func (w Windows) ForHost(hostname, ip string) *mesos.Unavailability {
	if len(w) == 0 {
		return nil
	}
	var first *mesos.Unavailability
	for _, key := range MachineKeysOf(hostname, ip) {
		u := w[key]
		if u != nil && (first == nil || u.GetStart().GetNanoseconds() < first.GetStart().GetNanoseconds()) {
			first = u
		}
	}
	return first
}

// ScheduledAt returns the first machine in the schedule that matches a host, or nil if none does.
func (s *State) ScheduledAt(hostname, ip string) *mesos.MachineID {
	keys := MachineKeysOf(hostname, ip)
	for _, w := range s.schedule.GetWindows() {
		for _, id := range w.GetMachineIds() {
			if slices.Contains(keys[:], MachineKeyOf(id)) {
				return id
			}
		}
	}
	return nil
}
