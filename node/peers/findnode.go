package peers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"muster/p2p/directory"
	"muster/p2p/identity"
)

// Called holds the names and IDs by which a user can refer to a node. API addresses are not among them, because most
// nodes listen on 127.0.0.1. A node and its agent are matched by peer ID.
type Called struct {
	Peer     identity.PeerID
	Name     string
	Hostname string // the hostname in offers; "" if unknown
	Agent    string // the agent ID; "" if there is no agent or it is unknown
	Address  string // an IP address of the machine, for display
}

// minPeerSuffix is the minimum length of a peer ID suffix that users can give to identify a node. A shorter text could
// be a misspelled name.
const minPeerSuffix = 4

// Pick returns the node in list that the user's text identifies. It tries peer and agent IDs first, then names and
// hostnames, and then ID suffixes. It returns a NameError unless exactly one node matches.
//
// If several nodes share a host, a node that is named after the host takes precedence. If text is the name of one node
// and the hostname of a different machine, it is ambiguous.
func Pick[T any](list []T, called func(T) Called, text string) (T, error) {
	text = strings.TrimPrefix(text, "…") // CLI tables abbreviate IDs this way
	var names, hosts, ends []T
	for _, one := range list {
		c := called(one)
		if text != "" && (string(c.Peer) == text || c.Agent == text) {
			return one, nil
		}
		if c.Name != "" && c.Name == text {
			names = append(names, one)
		} else if c.Hostname != "" && strings.EqualFold(c.Hostname, text) {
			hosts = append(hosts, one)
		}
		if text != "" && (strings.HasSuffix(c.Agent, text) || len(text) >= minPeerSuffix && strings.HasSuffix(string(c.Peer), text)) {
			ends = append(ends, one)
		}
	}
	found := append(names, hosts...)
	if len(names) == 1 && strings.EqualFold(called(names[0]).Hostname, text) {
		found = names
	}
	if len(found) == 0 {
		found = ends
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
	Choices []Called // the matching nodes, or all nodes if none matches
}

func (e *NameError) Error() string {
	if e.Several {
		return fmt.Sprintf("%q matches %d nodes; use one of these IDs:%s", e.Text, len(e.Choices), e.List())
	}
	return fmt.Sprintf("none is called %q; there are:%s", e.Text, e.List())
}

// maxChoices is the maximum number of nodes that a NameError lists.
const maxChoices = 20

// List formats the choices, one per line.
func (e *NameError) List() string {
	var out strings.Builder
	for i, c := range e.Choices {
		if i == maxChoices {
			fmt.Fprintf(&out, "\n  and %d more: `muster nodes` lists them", len(e.Choices)-i)
			break
		}
		fmt.Fprintf(&out, "\n  %s", c)
	}
	if len(e.Choices) == 0 {
		return " none"
	}
	return out.String()
}

// String returns the node's name, followed by its hostname, address and IDs.
func (c Called) String() string {
	text := cmp.Or(c.Name, c.Hostname, c.Agent)
	for _, part := range []struct{ what, is string }{{"host", c.Hostname}, {"at", c.Address}, {"agent", c.Agent}, {"peer", string(c.Peer)}} {
		if part.is != "" && part.is != text {
			text += " " + part.what + " " + part.is
		}
	}
	return text
}

// CalledAs returns the names and IDs of a node in the directory.
func CalledAs(d directory.Node) Called {
	return Called{Peer: d.Peer, Name: d.Name, Hostname: d.Labels[HostLabel], Agent: d.Labels[AgentLabel], Address: machineAddress(d)}
}

// Find returns the member that text identifies, using Pick. An empty text means this node.
func (p *Peers) Find(ctx context.Context, text string) (directory.Node, error) {
	self := p.mesh.ID()
	if text == "" || text == string(self) {
		return directory.Node{Peer: self}, nil
	}
	if d, known := p.mesh.Directory().Node(identity.PeerID(text)); known && d.Alive {
		return d, nil
	}
	d, err := p.pick(ctx, text)
	if err != nil {
		return d, fmt.Errorf("node: %w", err)
	}
	return d, nil
}

// pick searches the directory first, and then all members.
func (p *Peers) pick(ctx context.Context, text string) (directory.Node, error) {
	p.mesh.AwaitDirectory(ctx)
	if d, err := Pick(p.mesh.Directory().Nodes(), CalledAs, text); err == nil {
		return d, nil
	}
	return Pick(p.everyMember(ctx), CalledAs, text)
}

// AgentID returns the agent ID of the node that text identifies. If text looks like an agent ID but matches no node, it
// is returned unchanged: the node may have been dropped from the directory, or run a version that does not publish its
// agent ID.
func (p *Peers) AgentID(ctx context.Context, text string) (string, error) {
	d, err := p.pick(ctx, text)
	if e := (*NameError)(nil); errors.As(err, &e) && !e.Several && strings.Contains(text, "-S") {
		return text, nil
	}
	if err == nil && d.Labels[AgentLabel] == "" {
		err = fmt.Errorf("node %s has no agent", d.Name)
	}
	return d.Labels[AgentLabel], err
}
