package resolve

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"muster/node/apitypes"
	"muster/offers/mesos"
)

// Machine is a machine selected for maintenance, with the nodes that are known to run on it.
type Machine struct {
	ID    *mesos.MachineID
	Nodes []Target
}

// Machines resolves command-line arguments to machines. An argument of the form NODE is matched by
// apitypes.ResolveNode, and selects the node's whole machine, including any other nodes on it. HOST/IP and /IP are
// compared with the values that agents report. A name that matches no node is an error. If unknown is set, such a name
// is used as a host name instead.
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
		if name == "" && !onOneHost(called(m.Nodes)) { // several hosts can share an address such as 127.0.0.1
			return nil, &apitypes.NameError{Text: w, Several: true, Choices: called(m.Nodes)}
		}
		out = append(out, m)
	}
	return out, nil
}

// hostOf returns the host name of the node that text selects.
func hostOf(list []Target, text string, unknown bool) (string, error) {
	t, err := apitypes.ResolveNode(list, Target.Identifiers, text)
	var e *apitypes.NameError
	switch {
	case err == nil:
		return cmp.Or(t.Hostname, text), nil
	case errors.As(err, &e) && (e.Several && onOneHost(e.Choices) || !e.Several && unknown):
		return text, nil
	}
	return "", err
}

func called(list []Target) (out []apitypes.NodeIdentifiers) {
	for _, t := range list {
		out = append(out, t.Identifiers())
	}
	return out
}

// onOneHost reports whether all nodes in the list have the same host name.
func onOneHost(list []apitypes.NodeIdentifiers) bool {
	return !slices.ContainsFunc(list, func(c apitypes.NodeIdentifiers) bool { return !strings.EqualFold(c.Hostname, list[0].Hostname) })
}

// MachineName formats a machine ID as HOST, HOST/IP or /IP.
func MachineName(id *mesos.MachineID) string {
	if id.GetIp() == "" {
		return id.GetHostname()
	}
	return id.GetHostname() + "/" + id.GetIp()
}

// String describes the machine and the nodes on it.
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
