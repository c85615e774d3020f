package nodesettings

import (
	"errors"
	"fmt"
	"time"

	"muster/node/agent/machine"
	"muster/node/config"
	"muster/offers/resource"
)

// checkChange rejects the changes that would pass a trial but do damage.
func (rc *Receiver) checkChange(next *config.Config) error {
	now := rc.Config
	switch {
	case rc.IsVoter() && (next.MeshPort != now.MeshPort || next.AdvertiseIP != now.AdvertiseIP ||
		next.AdvertisePort != now.AdvertisePort || next.Reachability != now.Reachability):
		return errors.New("changing mesh_port, advertise_ip, advertise_port or reachability on a voter could cut off " +
			"other nodes: select only workers, or change it on the node")
	case next.UnreachableAfter() < min(now.UnreachableAfter(), time.Minute):
		return fmt.Errorf("nodes would lose their tasks after %v without contact: allow at least a minute with "+
			"agent_ping_timeout, max_agent_ping_timeouts and agent_reregister_timeout", next.UnreachableAfter())
	case next.Resources != now.Resources:
		return rc.checkResources(next)
	}
	return nil
}

// checkResources returns an error unless the new resources cover the node's reservations, volumes and tasks.
func (rc *Receiver) checkResources(next *config.Config) error {
	own, err := detectResources(next)
	if err != nil {
		return err
	}
	agent := rc.Agent()
	needed := resource.Of(agent.Agent.GetResources()...).Converted().Original()
	for _, t := range agent.TopLevelContainers() {
		if !t.Task.GetState().Terminal() {
			used := resource.Of(t.Task.GetResources()...).Unallocate().NonRevocable()
			needed = needed.Add(used.Sub(used.Converted()))
		}
	}
	if !own.Contains(needed) {
		return fmt.Errorf("resources: the node's tasks, reservations and volumes also need %s: move them first",
			needed.Sub(own))
	}
	return nil
}

func detectResources(c *config.Config) (total resource.Set, err error) {
	cpus, err := c.ParseCPUSet("cpuset_cpus", c.CPUs)
	if err != nil {
		return total, err
	}
	return machine.Resources(c.Resources, c.Dir, len(cpus))
}
