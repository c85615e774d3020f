package problems

import (
	"cmp"
	"strings"

	"muster/node/problems/tolerance"
	"muster/offers/extension/pool"
)

const (
	addRelay     = "add a machine that all nodes can reach, with `muster token create`"
	checkAddress = "allow TCP and UDP on the mesh port (default 5055); if a node's public address is translated, " +
		"set advertise_ip to the current one in its muster.yaml, and restart its daemon"
)

// MayVote reports whether the node is in the quorum or can be added to it.
func (n Node) MayVote() bool { return n.inQuorum() || n.Role == "member" }

// remedyFor returns the remedy for a machine whose failure would cause the loss of the relay or of the API.
func (c *Cluster) remedyFor(loss tolerance.Loss) string {
	remedy := c.addFallback(loss, "")

	// The machines may exist already, with a public address that they do not know.
	undialable := c.undialable()
	hidden := c.names(func(n Node) bool { return n.ServesClients && n.responds() && undialable[n.Peer] })
	if len(hidden) > 0 {
		remedy += "; or make " + JoinNames(hidden, 3) + " reachable from other sites: " + checkAddress
	}
	return remedy
}

// addFallback returns the commands that prevent the loss of the relay or of the API. The node that they add or change
// is not at the given site, if any.
func (c *Cluster) addFallback(loss tolerance.Loss, exceptSite string) string {
	switch {
	case !loss.Relay:
		return c.AddAPI(exceptSite)
	case loss.API: // no other member can be dialed, and a worker would serve no clients
		return "add a machine that all nodes can reach, with `muster token create --role any`"
	}
	return addRelay
}

// candidates returns the names of the selected nodes that run outside a site, and that everyone can dial. A node behind
// a NAT would need a relay to vote, and clients could not reach it. A name that two members share selects neither.
func (c *Cluster) candidates(exceptSite string, selects func(Node) bool) []string {
	count := map[string]int{}
	for _, n := range c.Nodes {
		count[n.Name]++
	}
	undialable := c.undialable()
	return c.names(func(n Node) bool {
		suitable := n.State == "up" && !undialable[n.Peer] && !n.Temporary && count[n.Name] == 1
		return suitable && (exceptSite == "" || n.site() != exceptSite) && selects(n)
	})
}

// addVoters returns the commands that give the cluster more nodes that may vote.
func (c *Cluster) addVoters(count int, exceptSite string) string {
	join := "add a machine with `muster token create --role any`"
	if count > 1 {
		join = Remedyf("add %d machines with `muster token create --role any --uses %[1]d`", count)
	}
	// A promoted node gets all keys, and other pools hold machines that are trusted less, such as those in shops.
	workers := c.candidates(exceptSite, func(n Node) bool {
		return (n.Role == "worker" || n.Role == "gateway") && cmp.Or(n.Pool, pool.Default) == pool.Default
	})
	if len(workers) < count {
		return join
	}
	var commands []string
	for _, name := range workers[:count] {
		commands = append(commands, Remedyf("`muster node promote %s`", name))
	}
	return join + ", or run " + strings.Join(commands, " and ")
}

// AddAPI returns the commands that make one more node serve clients. That node is not at the given site, if any.
func (c *Cluster) AddAPI(exceptSite string) string {
	if c.Security.NotSecured { // an open API would give every client control of the cluster
		return "secure the cluster, and then open the API of another node; see `muster cluster secure --dry-run`"
	}
	closed := c.candidates(exceptSite, func(n Node) bool { return n.MayVote() && !n.ServesClients })
	if len(closed) == 0 {
		return "let another node that clients can reach vote: " + c.addVoters(1, exceptSite)
	}
	return Remedyf("open the API of another node with `muster node settings set %s --node %s api=0.0.0.0:5050`",
		profileName("api-"+closed[0]), closed[0])
}

// profileName replaces the characters that the name of a profile of settings cannot have, and limits its length.
func profileName(text string) string {
	name := strings.Map(func(r rune) rune {
		if strings.ContainsRune("abcdefghijklmnopqrstuvwxyz0123456789_.", r) {
			return r
		}
		return '-'
	}, strings.ToLower(text))
	return name[:min(len(name), 63)]
}
