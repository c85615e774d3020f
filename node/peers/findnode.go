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

// Called is what a node is known by. A node and its agent are one by the node's peer ID;
// their addresses tell nobody apart: most listen on 127.0.0.1.
type Called struct {
	Peer     identity.PeerID
	Name     string
	Hostname string // as offers tell it; "" if it is not known
	Agent    string // ID of its agent; "" if it has none, or that is not known
	Address  string // an IP of its machine, for people
}

// peerEnd is the least that names a node by the end of its peer ID: fewer letters may be a
// name that is misspelt.
const peerEnd = 4

// Pick returns the one of list that text names: by its peer or agent ID, by its name or host
// name, or else by the end of an ID. What fits several is refused with a NameError, as is
// what fits none. A node's own name counts before that of its host, which it may share with
// other nodes, but not before the host name of another machine.
func Pick[T any](list []T, called func(T) Called, text string) (T, error) {
	text = strings.TrimPrefix(text, "…") // as tables shorten IDs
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
		if text != "" && (strings.HasSuffix(c.Agent, text) || len(text) >= peerEnd && strings.HasSuffix(string(c.Peer), text)) {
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

// NameError says that a text names no node, or several.
type NameError struct {
	Text    string
	Several bool
	Choices []Called // those it fits, or all there are
}

func (e *NameError) Error() string {
	if e.Several {
		return fmt.Sprintf("%q names %d nodes; use an ID of one:%s", e.Text, len(e.Choices), e.List())
	}
	return fmt.Sprintf("none is called %q; there are:%s", e.Text, e.List())
}

// mostChoices is how many nodes a NameError lists.
const mostChoices = 20

// List tells of the choices, a line each.
func (e *NameError) List() string {
	var out strings.Builder
	for i, c := range e.Choices {
		if i == mostChoices {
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

// String names the node and its machine.
func (c Called) String() string {
	text := cmp.Or(c.Name, c.Hostname, c.Agent)
	for _, part := range []struct{ what, is string }{{"host", c.Hostname}, {"at", c.Address}, {"agent", c.Agent}, {"peer", string(c.Peer)}} {
		if part.is != "" && part.is != text {
			text += " " + part.what + " " + part.is
		}
	}
	return text
}

// CalledAs is what a member of the directory is known by.
func CalledAs(d directory.Node) Called {
	return Called{Peer: d.Peer, Name: d.Name, Hostname: d.Labels[HostLabel], Agent: d.Labels[AgentLabel], Address: machineAddress(d)}
}

// Find returns the member that a text names, as Pick does; "" is this node.
func (p *Peers) Find(ctx context.Context, text string) (directory.Node, error) {
	self := p.mesh.ID()
	if text == "" || text == string(self) {
		return directory.Node{Peer: self}, nil
	}
	if d, known := p.mesh.Directory().Node(identity.PeerID(text)); known {
		return d, nil
	}
	d, err := p.pick(ctx, text)
	if err != nil {
		return d, fmt.Errorf("node: %w", err)
	}
	return d, nil
}

// pick looks among the nodes that were heard of, and then among all members.
func (p *Peers) pick(ctx context.Context, text string) (directory.Node, error) {
	if d, err := Pick(p.mesh.Directory().Nodes(), CalledAs, text); err == nil {
		return d, nil
	}
	return Pick(p.everyMember(ctx), CalledAs, text)
}

// AgentID returns the ID of the agent of the node that text names. An ID that no node tells of
// may be of one that was forgotten, or whose version does not tell.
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
