package node

import (
	"muster/node/api/nodetable"
	"muster/node/fleet/inventory"
)

func (n *Node) newInventory() *inventory.Feature {
	return inventory.New(inventory.Config{
		Terms: n.terms, Client: n.forwarder, Log: n.log,
		Machine: n.describeMachine, Services: n.services.Marathon.HealthByAgent,
		Term: func() uint64 {
			if l := n.peers.Leadership(); l.Leader != "" {
				return l.Term
			}
			return 0
		},
	})
}

func (n *Node) describeMachine() nodetable.Machine {
	m := nodetable.Machine{Version: n.cfg.Version, OS: inventory.OSName()}
	if disk, err := inventory.DiskOf(n.cfg.Dir); err == nil { // a failed disk is reported as a problem
		m.Disk = disk
	}
	return m
}
