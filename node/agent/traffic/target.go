package traffic

import (
	"fmt"
	"slices"

	"muster/isolate/network/netns"
	"muster/isolate/network/ports"
	"muster/offers/mesos"
)

// Target identifies the sockets on which a task or a pod serves clients.
type Target struct {
	PID int      // a process in the task's own network namespace; 0 in the host's network
	TCP []uint16 // the declared ports, as the task sees them
	UDP bool     // the task declares a UDP port
}

// Declare adds the ports in a task's discovery information. networks holds the task's port mappings.
func (t *Target) Declare(d *mesos.DiscoveryInfo, networks []*mesos.NetworkInfo) {
	for _, p := range d.GetPorts().GetPorts() {
		if p.GetProtocol() == "udp" {
			t.UDP = true
			continue
		}
		number := p.GetNumber()
		for _, n := range networks {
			for _, m := range n.GetPortMappings() {
				if m.GetHostPort() == p.GetNumber() && m.GetProtocol() != "udp" {
					number = m.GetContainerPort()
				}
			}
		}
		if !slices.Contains(t.TCP, uint16(number)) {
			t.TCP = append(t.TCP, uint16(number))
		}
	}
}

// Sockets returns the target's listeners and the connections to them. states must include ports.Listener.
func (t Target) Sockets(states ports.States) (all []ports.Socket, err error) {
	list := func() (err error) { all, err = ports.Sockets(states); return err }
	if t.PID != 0 {
		err = netns.Do(fmt.Sprintf("/proc/%d/ns/net", t.PID), list)
	} else if len(t.TCP) > 0 {
		err = list()
	}
	return t.serving(all), err
}

// serving removes outgoing connections, those within a container's network, and the sockets of other tasks.
func (t Target) serving(all []ports.Socket) []ports.Socket {
	if t.PID != 0 {
		all = slices.DeleteFunc(all, func(s ports.Socket) bool { return s.Local.Addr().IsLoopback() })
	}
	served := map[uint16]bool{}
	for _, s := range all {
		if s.State == ports.Listener && (t.PID != 0 || slices.Contains(t.TCP, s.Local.Port())) {
			served[s.Local.Port()] = true
		}
	}
	return slices.DeleteFunc(all, func(s ports.Socket) bool { return !served[s.Local.Port()] })
}

// Ports returns the largest possible result of OpenPorts.
func (t Target) Ports() int {
	if t.PID != 0 {
		return max(len(t.TCP), 1)
	}
	return len(t.TCP)
}

// OpenPorts counts the declared ports that have a listener. If none is declared, any listener counts as one port.
func (t Target) OpenPorts(listeners []ports.Socket) (n int) {
	if len(t.TCP) == 0 {
		return min(len(listeners), 1)
	}
	for _, port := range t.TCP {
		if slices.ContainsFunc(listeners, func(s ports.Socket) bool { return s.Local.Port() == port }) {
			n++
		}
	}
	return n
}
