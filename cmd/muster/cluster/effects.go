package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/taskclient"
	"muster/node/client"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/marathon"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

func nodeLabel(t resolve.Target) string { return cmp.Or(t.Node, t.Hostname, t.ID) }

func describeTasksOn(c *cobra.Command, nodes *client.Client, agent string) string {
	return taskclient.DescribeTasks(c.Context(), nodes, func(t *mesos.Task) bool { return t.GetAgentId().GetValue() == agent })
}

// drainEffects describes a drain for cli.Approve.
func drainEffects(c *cobra.Command, nodes *client.Client, t resolve.Target) []string {
	effects := []string{fmt.Sprintf("drain %s, and move or stop %s", nodeLabel(t), describeTasksOn(c, nodes, t.ID))}
	return append(effects, strandedEffects(c, nodes, t.ID)...)
}

// warnAboutStranded names the services that a drain leaves down, unless cli.Approve is going to list them.
func warnAboutStranded(c *cobra.Command, nodes *client.Client, t resolve.Target) {
	if cli.IsDryRun(c) || (cli.CanAskForApproval(c) && !cli.IsConfirmed(c)) {
		return
	}
	for _, effect := range strandedEffects(c, nodes, t.ID) {
		output.Notef(c, "warning: this will %s", effect)
	}
}

func strandedEffects(c *cobra.Command, nodes *client.Client, agent string) (effects []string) {
	stranded, err := servicesWithoutOtherNode(c, nodes, agent)
	if err != nil {
		return []string{fmt.Sprintf("stop any service that has no other node (failed to check: %v)", err)}
	}
	for _, id := range slices.Sorted(maps.Keys(stranded)) {
		effects = append(effects, fmt.Sprintf("leave %s down, because %s", id, stranded[id]))
	}
	return effects
}

// goneEffect describes the permanent removal of an agent for cli.Approve.
func goneEffect(c *cobra.Command, nodes *client.Client, t resolve.Target) string {
	return fmt.Sprintf("permanently mark the agent of %s as gone, with %s", nodeLabel(t), describeTasksOn(c, nodes, t.ID))
}

// servicesWithoutOtherNode returns the services that run on an agent, and fit no other active one, with the reasons. It
// does not consider free resources. warnAboutVolumes reports the services that their volumes hold back.
func servicesWithoutOtherNode(c *cobra.Command, nodes *client.Client, agent string) (map[string]string, error) {
	var list struct{ Apps []*marathon.App }
	if err := nodes.GetJSON(c.Context(), "/v2/apps?embed=apps.tasks&pods=true", &list); err != nil {
		return nil, err
	}
	agents, err := nodes.Get(c.Context(), master.Call_GET_AGENTS)
	if err != nil {
		return nil, err
	}

	var others []placement.Machine
	for _, a := range agents.GetGetAgents().GetAgents() {
		isActive := a.GetActive() && !a.GetDeactivated() && a.GetDrainInfo() == nil
		if isActive && a.GetAgentInfo().GetId().GetValue() != agent {
			others = append(others, placement.MachineOf(a.GetAgentInfo()))
		}
	}

	reasons := map[string]string{}
	for _, a := range list.Apps {
		runsHere := a.Tasks != nil && slices.ContainsFunc(*a.Tasks, func(t marathon.Task) bool { return t.SlaveID == agent })
		if !runsHere || a.IsResident() || a.VolumeNode() != "" {
			continue
		}
		found := placement.NodeObstacle(placement.Waiting{App: a.App, Tasks: 1}, others)
		if found != nil && found.Kind == placement.ObstacleSize {
			reasons[a.ID] = "no other active node that it may use is large enough"
		} else if found != nil || len(others) == 0 {
			reasons[a.ID] = "its pools and constraints allow no other active node"
		}
	}
	return reasons, nil
}
