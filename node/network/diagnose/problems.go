package diagnose

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"muster/isolate/reconcile"
)

// Verdict is the result of a check.
type Verdict string

// The verdicts.
const (
	OK      Verdict = "ok"
	Warning Verdict = "warning" // works, but is degraded or could not be verified
	Failed  Verdict = "failed"
)

// Problem is the result of one check. It includes a suggested fix unless the verdict is OK.
type Problem struct {
	Check   string  `json:"check"`
	Verdict Verdict `json:"verdict"`
	What    string  `json:"what"`
	Do      string  `json:"do,omitempty"`
}

// The names of the checks of a node.
const (
	checkNetwork   = "network"
	checkMap       = "map"
	checkAddresses = "addresses"
	checkRules     = "rules"
	checkMachine   = "machine"
	checkFirewall  = string(reconcile.Firewall)
	checkTunnel    = "tunnel"
	checkPath      = "path"
	checkIngress   = "ingress"
)

const (
	fixMap   = "run `muster cluster quorum` and restore the connection to the leader; addresses in the map keep working"
	fixClash = "renumber or narrow that route; a new cluster avoids such networks with cluster_network_range"
	fixRelay = "allow UDP on the mesh port (default 5055) between the nodes; a relayed path is slower, " +
		"and pauses while a daemon restarts"
	fixNoPath = "check with `muster node list` that the peer is up, and allow the mesh port (default 5055) between the nodes"
	// FixNotJoined is the suggested fix for a node that has not joined the cluster network although other nodes have.
	FixNotJoined = "remove the cause and restart the daemon; until then, its tasks cannot use .muster names or other sites"
)

// EgressNotEnforced begins the leader's message about a task that runs without its egress rules.
const EgressNotEnforced = "the group's egress rules are not enforced for "

// findProblems returns the problems that are evident from a single node's status. s.Peers must include all active
// peers.
func (s *Status) findProblems() []Problem {
	found := []Problem{}
	if s.Enabled || s.Ingress != nil {
		found = append(found, s.mapProblems()...)
	}
	for _, text := range s.Map.Omitted {
		if strings.HasPrefix(text, EgressNotEnforced) {
			found = append(found, Problem{"egress", Failed, text,
				"turn on that node's cluster_network and restart the task"})
			continue
		}
		found = append(found, Problem{
			"vips", Warning, "the network map is incomplete: " + text,
			"correct the VIP label or task that this names; otherwise see the leader's log",
		})
	}
	for _, f := range s.Machine {
		found = append(found, Problem{checkMachine, Failed, fmt.Sprintf("%s: %s", f.Entry, f.What), f.Remedy})
	}
	if s.Joined() {
		found = append(found, s.kernelProblems()...)
		found = append(found, s.tunnelProblems()...)
	}
	if s.Ingress != nil {
		found = append(found, s.ingressProblems()...)
	}
	for _, p := range s.Published {
		if p.Error != "" {
			found = append(found, Problem{
				"published ports", Warning, fmt.Sprintf("port %d of %s is not open: %s", p.Port, p.Service, p.Error),
				"publish another port, or stop the program that uses this one",
			})
		}
	}
	return found
}

func (s *Status) mapProblems() []Problem {
	switch {
	case s.Map.Current && s.Map.Error != "":
		return []Problem{{
			checkMap, Failed, withReason("the leader rejected the node's report", s.Map.Error),
			"see the leader's log; if no addresses are left, set a larger cluster_network_range on the voters",
		}}
	case s.Enabled && !s.Joined():
		text := withReason("the node has no cluster address yet", cmp.Or(s.Map.Error, "waiting for the leader"))
		return []Problem{{checkMap, Warning, text, "run `muster cluster quorum`"}}
	case !s.Map.Current:
		return []Problem{{checkMap, Warning, withReason("the network map is not being updated", s.Map.Error), fixMap}}
	}
	return nil
}

func (s *Status) kernelProblems() (found []Problem) {
	if len(s.Rules.Clashes) > 0 {
		what := fmt.Sprintf("the machine already routes %s, which hides a part of the cluster network (%s)",
			list(s.Rules.Clashes), reconcile.LocalNetworks)
		found = append(found, Problem{checkAddresses, Warning, what, fixClash})
	}
	if s.Rules.Error != "" {
		fix := "see the daemon's log; the kernel needs nftables with NAT"
		if slices.ContainsFunc(s.Rules.Clashes, func(p netip.Prefix) bool { return p.Contains(s.Address) }) {
			fix = fixClash
		}
		found = append(found, Problem{checkRules, Failed, "failed to configure routes and packet filters: " + s.Rules.Error, fix})
	}
	return append(found, s.firewallProblems()...)
}

// firewallProblems returns a problem for each blocking chain. Chains with the same remedy share one.
func (s *Status) firewallProblems() (found []Problem) {
	for _, chain := range s.Rules.Firewall {
		remedy := s.Rules.FirewallRemedies[chain]
		if i := slices.IndexFunc(found, func(p Problem) bool { return p.Do == remedy }); i >= 0 {
			found[i].What += ", " + chain
			continue
		}
		found = append(found, Problem{checkFirewall, Warning, "a firewall drops the packets of tasks: chain " + chain, remedy})
	}
	return found
}

func (s *Status) tunnelProblems() (found []Problem) {
	const fix = "see cluster-network/muster-net.log in the node's directory"
	switch {
	case !s.Tunnel.Running:
		return []Problem{{checkTunnel, Failed, withReason("muster-net is not running", s.Tunnel.Error), fix}}
	case s.Tunnel.Error != "":
		found = append(found, Problem{checkTunnel, Warning, "muster-net has a problem: " + s.Tunnel.Error, fix})
	}
	names := map[Path][]string{}
	for _, p := range s.Peers {
		if p.MTU > 0 {
			found = append(found, mtuProblem(p.Node, p.MTU, Warning))
			continue
		}
		names[p.Path] = append(names[p.Path], p.Node)
	}
	if peers := names[Unreachable]; peers != nil {
		found = append(found, Problem{checkPath, Warning, "the tunnel cannot reach " + list(peers), fixNoPath})
	}
	if peers := names[Relayed]; peers != nil {
		found = append(found, Problem{checkPath, Warning, "traffic to " + list(peers) + " is relayed", fixRelay})
	}
	return found
}

func (s *Status) ingressProblems() (found []Problem) {
	const fix = "see the daemon's log, and cluster-network/muster-ingress.log in the node's directory"
	process := s.Ingress.Process
	if !process.Running {
		found = append(found, Problem{checkIngress, Failed, withReason("the proxy is not running", process.Error), fix})
	}
	if hosts := s.expiringHosts(time.Now()); hosts != nil {
		found = append(found, Problem{
			checkIngress, Warning, "certificates have expired or are about to: " + list(hosts),
			"replace their files or secrets, or see the daemon's log for why they were not renewed",
		})
	}
	for _, text := range s.Ingress.Problems {
		if process.Running || text != process.Error {
			found = append(found, Problem{checkIngress, Warning, text, fix})
		}
	}
	return found
}

// ClusterProblems returns the problems that can be detected only by comparing the statuses of all nodes. The caller
// sets complete to false if some nodes did not respond.
func ClusterProblems(all []Status, complete bool) []Problem {
	exposed := 0
	for _, s := range all {
		if s.Ingress != nil {
			return nil
		}
		if s.Map.Current {
			exposed = max(exposed, s.Map.Exposed)
		}
	}
	if exposed == 0 || !complete {
		return nil
	}
	return []Problem{{
		checkIngress, Warning, fmt.Sprintf("no node is an ingress node, but services are exposed (%d)", exposed),
		"set `ingress: true` on a node that clients can reach: `muster node settings set ingress --node NAME ingress=true`",
	}}
}

// withReason appends a reason, if there is one, on the same line. libp2p's dial errors have a line for each address.
func withReason(text, reason string) string {
	return strings.TrimSuffix(text+": "+strings.Join(strings.Fields(reason), " "), ": ")
}

// list formats items for a message. It shows the first few items, followed by the number of remaining items.
func list[T any](items []T) string {
	const limit = 5
	var texts []string
	for _, item := range items[:min(limit, len(items))] {
		texts = append(texts, fmt.Sprint(item))
	}
	if len(items) > limit {
		return fmt.Sprintf("%s and %d more", strings.Join(texts, ", "), len(items)-limit)
	}
	return strings.Join(texts, ", ")
}
