package registry

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"muster/offers/mesos"
	"muster/offers/mesos/maintenance"
)

// MachineKey identifies a machine. The host name is in lower case and the IP address is in canonical form.
type MachineKey struct{ Hostname, IP string }

// MachineKeyOf returns a machine's key.
func MachineKeyOf(id *mesos.MachineID) MachineKey {
	return MachineKey{strings.ToLower(id.GetHostname()), canonicalIP(id.GetIp())}
}

func canonicalIP(text string) string {
	if ip, err := netip.ParseAddr(text); err == nil {
		return ip.String()
	}
	return text
}

// MachineKeysOf returns all machine keys that could match a host. A machine is identified by a host name, an IP address
// or both. It matches a host if all of these identifiers are equal to the host's.
func MachineKeysOf(hostname, ip string) [3]MachineKey {
	hostname, ip = strings.ToLower(hostname), canonicalIP(ip)
	return [3]MachineKey{{hostname, ip}, {hostname, ""}, {"", ip}}
}

// MaintenanceSchedule returns the maintenance schedule. It is never nil.
func (s *State) MaintenanceSchedule() *maintenance.Schedule { return s.schedule }

// MachinesDown returns the machines that are down, in the order of the schedule.
func (s *State) MachinesDown() []*mesos.MachineID {
	var out []*mesos.MachineID
	for _, w := range s.schedule.GetWindows() {
		for _, id := range w.GetMachineIds() {
			if s.down[MachineKeyOf(id)] {
				out = append(out, id)
			}
		}
	}
	return out
}

// MachineDown reports whether a scheduled machine is down.
func (s *State) MachineDown(id *mesos.MachineID) bool { return s.down[MachineKeyOf(id)] }

// IsHostDown reports whether a host matches a machine that is down for maintenance.
func (s *State) IsHostDown(hostname, ip string) bool {
	if len(s.down) == 0 {
		return false
	}
	keys := MachineKeysOf(hostname, ip)
	return slices.ContainsFunc(keys[:], func(k MachineKey) bool { return s.down[k] })
}

func (s *State) scheduled() map[MachineKey]bool {
	keys := map[MachineKey]bool{}
	for _, w := range s.schedule.GetWindows() {
		for _, id := range w.GetMachineIds() {
			keys[MachineKeyOf(id)] = true
		}
	}
	return keys
}

// CheckSchedule returns an error if schedule cannot replace the current schedule. Its messages match those of Mesos.
// Mesos: src/master/maintenance.cpp, validation::schedule.
func (s *State) CheckSchedule(schedule *maintenance.Schedule) error {
	seen := map[MachineKey]bool{}
	for _, w := range schedule.GetWindows() {
		if len(w.GetMachineIds()) == 0 {
			return mesos.Errorf("List of machines in the maintenance window is empty")
		}
		if w.GetUnavailability().GetStart() == nil {
			return mesos.Errorf("Missing required fields: 'unavailability.start' of the maintenance window")
		}
		if w.GetUnavailability().GetDuration().GetNanoseconds() < 0 {
			return mesos.Errorf("Unavailability 'duration' is negative")
		}
		if err := checkMachines(w.GetMachineIds(), seen); err != nil {
			return err
		}
	}
	for _, id := range s.MachinesDown() {
		if !seen[MachineKeyOf(id)] {
			return mesos.Errorf("Machine '%s' is deactivated and cannot be removed from the schedule", FormatMachine(id))
		}
	}
	return nil
}

// CheckDown returns an error if the machines cannot be brought down for maintenance. CheckUp does the same for bringing
// them up. Mesos: src/master/http.cpp, _startMaintenance and _stopMaintenance.
func (s *State) CheckDown(ids []*mesos.MachineID) error {
	return s.checkMode(ids, func(id *mesos.MachineID) error {
		if s.MachineDown(id) {
			return mesos.Errorf("Machine '%s' is not in DRAINING mode and cannot be brought down", FormatMachine(id))
		}
		return nil
	})
}

func (s *State) CheckUp(ids []*mesos.MachineID) error {
	return s.checkMode(ids, func(id *mesos.MachineID) error {
		if !s.MachineDown(id) {
			return mesos.Errorf("Machine '%s' is not in DOWN mode and cannot be brought up", FormatMachine(id))
		}
		return nil
	})
}

func (s *State) checkMode(ids []*mesos.MachineID, check func(*mesos.MachineID) error) error {
	if len(ids) == 0 {
		return mesos.Errorf("List of machines is empty")
	}
	if err := checkMachines(ids, map[MachineKey]bool{}); err != nil {
		return err
	}
	scheduled := s.scheduled()
	for _, id := range ids {
		if !scheduled[MachineKeyOf(id)] {
			return mesos.Errorf("Machine '%s' is not part of a maintenance schedule", FormatMachine(id))
		}
		if err := check(id); err != nil {
			return err
		}
	}
	return nil
}

// checkMachines checks that each machine has a host name or a valid IP address, and is not already in the set seen. It
// then adds the machines to that set.
func checkMachines(ids []*mesos.MachineID, seen map[MachineKey]bool) error {
	for _, id := range ids {
		if id.GetHostname() == "" && id.GetIp() == "" {
			return mesos.Errorf("Both 'hostname' and 'ip' for a machine are empty")
		}
		if id.GetIp() != "" {
			if _, err := netip.ParseAddr(id.GetIp()); err != nil {
				return mesos.Errorf("Failed to parse the IP '%s' of a machine", id.GetIp())
			}
		}
		if seen[MachineKeyOf(id)] {
			return mesos.Errorf("Machine '%s' appears more than once in the schedule", FormatMachine(id))
		}
		seen[MachineKeyOf(id)] = true
	}
	return nil
}

// FormatMachine formats a machine ID as JSON, as Mesos does in its messages.
func FormatMachine(id *mesos.MachineID) string {
	text, err := mesos.MarshalJSON(id)
	if err != nil {
		return id.GetHostname() + " " + id.GetIp()
	}
	return string(text)
}

// invalidOp wraps a validation error for an operation in ErrInvalid.
func invalidOp(op string, why error) error { return fmt.Errorf("%s: %w: %w", op, ErrInvalid, why) }

func (s *State) updateMaintenanceSchedule(o *UpdateMaintenanceSchedule) error {
	const op = "update maintenance schedule"
	if o.GetSchedule() == nil {
		return missing(op, "schedule")
	}
	if err := s.CheckSchedule(o.GetSchedule()); err != nil {
		return invalidOp(op, err)
	}
	s.schedule = o.GetSchedule()
	return nil
}

func (s *State) startMaintenance(o *StartMaintenance) error {
	if err := s.CheckDown(o.GetMachines()); err != nil {
		return invalidOp("start maintenance", err)
	}
	for _, id := range o.GetMachines() {
		s.down[MachineKeyOf(id)] = true
	}
	return nil
}

// stopMaintenance brings machines up and removes them from the schedule.
func (s *State) stopMaintenance(o *StopMaintenance) error {
	if err := s.CheckUp(o.GetMachines()); err != nil {
		return invalidOp("stop maintenance", err)
	}
	up := map[MachineKey]bool{}
	for _, id := range o.GetMachines() {
		up[MachineKeyOf(id)] = true
		delete(s.down, MachineKeyOf(id))
	}
	next := &maintenance.Schedule{}
	for _, w := range s.schedule.GetWindows() {
		kept := &maintenance.Window{Unavailability: w.GetUnavailability()}
		for _, id := range w.GetMachineIds() {
			if !up[MachineKeyOf(id)] {
				kept.MachineIds = append(kept.MachineIds, id)
			}
		}
		if len(kept.MachineIds) > 0 {
			next.Windows = append(next.Windows, kept)
		}
	}
	s.schedule = next
	return nil
}
