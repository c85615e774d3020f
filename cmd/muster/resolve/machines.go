package resolve

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"muster/node/peers"
	"muster/offers/mesos"
)

// Machine is one that maintenance is about, with the nodes that are known to be on it.
type Machine struct {
	ID    *mesos.MachineID
	Nodes []Target
}

// Machines returns those that words name: NODE, as peers.Pick takes it, means the machine that it
// is on, with all others there; HOST/IP and /IP are as agents tell them. A name that nobody has
// is an error, unless it is to be taken for a host all the same.
func Machines(list []Target, words []string, unknown bool) (out []Machine, err error) {
	for _, w := range words {
		name, ip, _ := strings.Cut(w, "/")
		m := Machine{ID: &mesos.MachineID{}}
		if ip != "" {
			m.ID.Ip = &ip
		}
		if name != "" {
			host, err := hostOf(list, name, unknown)
			if err != nil {
				return nil, err
			}
			m.ID.Hostname = &host
		} else if ip == "" {
			return nil, fmt.Errorf("invalid machine %q: expecting NODE, HOST/IP or /IP", w)
		}
		for _, t := range list {
			if (name == "" || strings.EqualFold(t.Hostname, m.ID.GetHostname())) && (ip == "" || t.agentIP == ip) {
				m.Nodes = append(m.Nodes, t)
			}
		}
		if name == "" && !onOneHost(called(m.Nodes)) { // as 127.0.0.1 is
			return nil, &peers.NameError{Text: w, Several: true, Choices: called(m.Nodes)}
		}
		out = append(out, m)
	}
	return out, nil
}

// hostOf returns the name of the host that a node is on.
func hostOf(list []Target, text string, unknown bool) (string, error) {
	t, err := peers.Pick(list, Target.Called, text)
	var e *peers.NameError
	switch {
	case err == nil:
		return cmp.Or(t.Hostname, text), nil
	case errors.As(err, &e) && (e.Several && onOneHost(e.Choices) || !e.Several && unknown):
		return text, nil
	}
	return "", err
}

func called(list []Target) (out []peers.Called) {
	for _, t := range list {
		out = append(out, t.Called())
	}
	return out
}

// onOneHost reports whether nodes share a host, which is what its name means then.
func onOneHost(list []peers.Called) bool {
	return !slices.ContainsFunc(list, func(c peers.Called) bool { return !strings.EqualFold(c.Hostname, list[0].Hostname) })
}

// MachineName writes a machine as HOST, HOST/IP or /IP.
func MachineName(id *mesos.MachineID) string {
	if id.GetIp() == "" {
		return id.GetHostname()
	}
	return id.GetHostname() + "/" + id.GetIp()
}

// String says which machine it is, and which nodes are on it.
func (m Machine) String() string {
	text := MachineName(m.ID)
	for i, t := range m.Nodes {
		text += []string{": ", ", "}[min(i, 1)] + "node " + t.Node
		if t.Address != "" {
			text += " at " + t.Address
		}
	}
	return text
}
