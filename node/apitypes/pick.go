package apitypes

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"muster/p2p/identity"
)

// NodeIdentifiers holds the names and IDs by which a user can refer to a node. API addresses are not among them,
// because most nodes listen on 127.0.0.1. A node and its agent are matched by peer ID.
type NodeIdentifiers struct {
	Peer     identity.PeerID
	Name     string
	Hostname string // the hostname in offers; "" if unknown
	Agent    string // the agent ID; "" if there is no agent or it is unknown
	Address  string // an IP address of the machine, for display
	Confined bool   // the node may have chosen its names or its agent ID to match another node
}

// String returns the node's name, followed by its hostname, address and IDs.
func (c NodeIdentifiers) String() string {
	text := cmp.Or(c.Name, c.Hostname, c.Agent)
	for _, part := range []struct{ what, is string }{{"host", c.Hostname}, {"at", c.Address}, {"agent", c.Agent}, {"peer", string(c.Peer)}} {
		if part.is != "" && part.is != text {
			text += " " + part.what + " " + part.is
		}
	}
	return text
}

// minPeerSuffix is the minimum length of a peer ID suffix that users can give to identify a node. A shorter text could
// be a misspelled name.
const minPeerSuffix = 4

// agentIDSuffix matches the abbreviations of the agent IDs that leaders assign.
var agentIDSuffix = regexp.MustCompile(`(^|^S|-S)[0-9]+$`)

// ResolveNode returns the node in list that the user's text identifies. It tries peer and agent IDs first, then names
// and hostnames, and then ID suffixes. It returns a NameError unless exactly one node matches.
//
// If several nodes share a host, a node that is named after the host takes precedence. If text is the name of one node
// and the hostname of a different machine, it is ambiguous. The hostname of a confined node counts only if no other
// name matches. A text that matches a confined node and abbreviates another node's ID is ambiguous.
func ResolveNode[T any](list []T, called func(T) NodeIdentifiers, text string) (T, error) {
	text = strings.TrimPrefix(text, "…") // CLI tables abbreviate IDs this way
	var agents, names, hosts, confinedHosts, ends []T
	for _, one := range list {
		switch c := called(one); {
		case text == "":
		case string(c.Peer) == text, c.Agent == text && !c.Confined:
			return one, nil
		case c.Name == text:
			names = append(names, one)
		case c.Agent == text:
			agents = append(agents, one)
		case strings.EqualFold(c.Hostname, text) && c.Confined:
			confinedHosts = append(confinedHosts, one)
		case strings.EqualFold(c.Hostname, text):
			hosts = append(hosts, one)
		case strings.HasSuffix(c.Agent, text), len(text) >= minPeerSuffix && strings.HasSuffix(string(c.Peer), text):
			ends = append(ends, one)
		}
	}
	found := slices.Concat(names, hosts)
	switch {
	case len(names) == 1 && strings.EqualFold(called(names[0]).Hostname, text):
		found = names
	case len(found) == 0:
		found = confinedHosts
	}
	if len(found) > 0 { // a confined node can publish an agent ID that ends in another node's name
		ends = slices.DeleteFunc(ends, func(one T) bool {
			c := called(one)
			return c.Confined && !agentIDSuffix.MatchString(text) && !strings.HasSuffix(string(c.Peer), text)
		})
	}
	if len(names) == 0 || called(names[0]).Confined {
		found = slices.Concat(found, agents, ends)
	}
	if len(found) == 1 {
		return found[0], nil
	}
	e := &NameError{Text: text, Several: len(found) > 1}
	if !e.Several {
		found = list
	}
	for _, one := range found {
		e.Choices = append(e.Choices, called(one))
	}
	var none T
	return none, e
}

// NameError reports that a text matches no node or more than one.
type NameError struct {
	Text    string
	Several bool
	Choices []NodeIdentifiers // the matching nodes, or all nodes if none matches
}

func (e *NameError) Error() string {
	if e.Several {
		return fmt.Sprintf("%q matches %d nodes; use one of these IDs:%s", e.Text, len(e.Choices), e.List())
	}
	return fmt.Sprintf("none is called %q; there are:%s", e.Text, e.List())
}

// MaxChoices is the maximum number of nodes that a NameError lists.
const MaxChoices = 20

// List formats the choices, one per line.
func (e *NameError) List() string {
	var out strings.Builder
	for i, c := range e.Choices {
		if i == MaxChoices {
			fmt.Fprintf(&out, "\n  and %d more: `muster node list` lists them", len(e.Choices)-i)
			break
		}
		fmt.Fprintf(&out, "\n  %s", c)
	}
	if len(e.Choices) == 0 {
		return " none"
	}
	return out.String()
}
