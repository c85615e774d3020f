package diagnose

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"slices"

	"muster/node/netmap"
)

// Cluster sends diagnostic API requests to any node of the cluster.
type Cluster interface {
	Status(ctx context.Context, node Node, peers string) (*Status, error)
	Services(ctx context.Context, node netmap.NodeID) ([]Service, error)
	Probe(ctx context.Context, node netmap.NodeID, query url.Values) (*Probe, error)
}

// Node identifies a member.
type Node struct {
	ID   netmap.NodeID
	Name string
}

// Result lists the steps of a check. A check stops at the first step that fails.
type Result struct {
	Steps  []Problem `json:"steps"`
	Failed string    `json:"failed,omitempty"` // the name of the last step, if it failed
}

// checker runs the steps of a connectivity check and records their results. Each step method returns false if the check
// should stop.
type checker struct {
	Result
	cluster Cluster
}

func (c *checker) record(p Problem) bool {
	c.Steps = append(c.Steps, p)
	if p.Verdict == Failed {
		c.Failed = p.Check
	}
	return p.Verdict != Failed
}

func (c *checker) pass(check, format string, args ...any) bool {
	return c.record(Problem{check, OK, fmt.Sprintf(format, args...), ""})
}

func (c *checker) warn(check, fix, format string, args ...any) bool {
	return c.record(Problem{check, Warning, fmt.Sprintf(format, args...), fix})
}

func (c *checker) fail(check, fix, format string, args ...any) bool {
	return c.record(Problem{check, Failed, fmt.Sprintf(format, args...), fix})
}

// adopt copies problems from the nodes' own status reports into the result. Only problems that belong to the named step
// are copied. It returns false if the check should stop.
func (c *checker) adopt(check string, nodes ...*Status) bool {
	for _, s := range nodes {
		for _, p := range s.Problems {
			if p.What = s.Node + ": " + p.What; p.Check == check && !slices.Contains(c.Steps, p) && !c.record(p) {
				return false
			}
		}
	}
	return true
}

const fixDaemon = "start its daemon, or restore the connection to it; `muster node list` shows when it was last seen"

// CheckNodes checks the connectivity from one node to another.
func CheckNodes(ctx context.Context, cluster Cluster, from, to Node) Result {
	c := &checker{cluster: cluster}
	c.nodes(ctx, from, to)
	return c.Result
}

func (c *checker) nodes(ctx context.Context, from, to Node) bool {
	a := c.source(ctx, from, string(to.ID))
	if a == nil {
		return false
	}
	// The destination's tunnel works even if its daemon is down, so the check can proceed with only the source node's
	// status.
	ends := []*Status{a}
	switch b, err := c.cluster.Status(ctx, to, string(from.ID)); {
	case err != nil:
		c.warn(checkNetwork, fixDaemon, "only the side of %s is checked: %v", from.Name, err)
	case !c.takesPart(b):
		return false
	default:
		ends = append(ends, b)
		c.pass(checkNetwork, "%s is %s, and %s is %s", from.Name, a.Address, to.Name, b.Address)
	}
	return c.maps(ends, from, to) && c.addresses(ends) && c.machines(ends) && c.packets(ctx, from, to)
}

// source fetches the status of the node from which connectivity is checked. It returns nil if this step fails.
func (c *checker) source(ctx context.Context, from Node, peers string) *Status {
	s, err := c.cluster.Status(ctx, from, peers)
	if err != nil {
		c.fail(checkNetwork, fixDaemon, "%v", err)
		return nil
	}
	if !c.takesPart(s) {
		return nil
	}
	return s
}

func (c *checker) takesPart(s *Status) bool {
	switch {
	case !s.Enabled:
		return c.fail(checkNetwork, FixNotJoined, "%s is outside the cluster network: %s", s.Node, s.Off)
	case !s.Joined():
		return c.fail(checkNetwork, "run `muster doctor` on it", "%s", withReason(s.Node+" has no address yet", s.Map.Error))
	}
	return true
}

// maps checks that each of the two nodes has an up-to-date entry for the other node in its network map.
func (c *checker) maps(ends []*Status, from, to Node) bool {
	for i, s := range ends {
		other := []Node{to, from}[i]
		switch p := s.peer(other.ID); {
		case p == nil:
			return c.fail(checkMap, fixMap, "%s", withReason(s.Node+" does not have "+other.Name+" in its map", s.Map.Error))
		case len(ends) == 2 && (!bytes.Equal(p.Key, ends[1-i].Key) || !slices.Equal(p.Blocks, ends[1-i].Blocks)):
			return c.fail(checkMap, fixMap, "the two maps disagree about the key or the addresses of %s", other.Name)
		}
	}
	if len(ends) == 1 {
		return c.adopt(checkMap, ends...) && c.pass(checkMap, "%s has %s in its map", from.Name, to.Name)
	}
	return c.adopt(checkMap, ends...) && c.pass(checkMap, "each node has the other in its map")
}

// addresses checks that the cluster addresses of the two nodes do not overlap a local network at either site.
func (c *checker) addresses(ends []*Status) bool {
	for _, s := range ends {
		blocks := slices.Clone(s.Blocks)
		for _, p := range s.Peers {
			blocks = append(blocks, p.Blocks...)
		}
		for _, block := range blocks {
			if !c.visible(s, block) {
				return false
			}
		}
	}
	return c.pass(checkAddresses, "no local network hides these addresses")
}

func (c *checker) visible(s *Status, addresses netip.Prefix) bool {
	if i := slices.IndexFunc(s.Rules.Clashes, addresses.Overlaps); i >= 0 {
		return c.fail(checkAddresses, fixClash, "%s already routes %s, which hides %s", s.Node, s.Rules.Clashes[i], addresses)
	}
	return true
}

func (c *checker) machines(ends []*Status) bool {
	return c.adopt(checkRules, ends...) && c.adopt(checkMachine, ends...) &&
		c.pass(checkRules, "routes and packet filters are in place") &&
		c.adopt(checkFirewall, ends...) && c.adopt(checkTunnel, ends...) && c.pass(checkTunnel, "muster-net is running")
}

const fixProbe = "run the check with a principal that has the manage_cluster permission, while the daemon is running"

// packets pings the destination through the tunnel, which also triggers path discovery. It then reports whether path
// discovery, the handshake and the ping each succeeded.
func (c *checker) packets(ctx context.Context, from, to Node) bool {
	probe, err := c.cluster.Probe(ctx, from.ID, url.Values{"peer": {string(to.ID)}})
	if err != nil {
		return c.fail("packet", fixProbe, "failed to send a packet: %v", err)
	}
	s := c.source(ctx, from, string(to.ID))
	if s == nil || s.peer(to.ID) == nil {
		return s != nil && c.fail(checkMap, fixMap, "%s has left the map of %s", to.Name, from.Name)
	}
	p, arrived := s.peer(to.ID), probe.Ping.Error == ""
	silence := "no UDP response from " + cmp.Or(list(probe.Silent), to.Name)
	switch {
	case p.Path == Direct:
		c.pass(checkPath, "direct, to %s", p.Endpoint)
	case p.MTU > 0 && !arrived:
		return c.record(mtuProblem(to.Name, p.MTU, Failed))
	case p.MTU > 0:
		c.record(mtuProblem(to.Name, p.MTU, Warning))
	case p.Path == Relayed:
		c.warn(checkPath, fixRelay, "relayed; %s", silence)
	case !arrived:
		return c.fail(checkPath, fixNoPath, "neither direct nor relayed; %s", silence)
	}
	if p.Handshake.IsZero() && !arrived {
		return c.fail("handshake", "see cluster-network/muster-net.log in the directory of "+to.Name,
			"%s does not complete the WireGuard handshake", to.Name)
	}
	c.pass("handshake", "the nodes have authenticated each other")
	if !arrived {
		return c.fail("packet", "check that the firewalls of both machines accept packets on the interface muster0",
			"ping to %s: %s", p.Address, probe.Ping.Error)
	}
	return c.pass("packet", "%s answered a full-size ping in %.1f ms", p.Address, probe.Ping.Took)
}
