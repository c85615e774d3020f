package cluster

import "github.com/spf13/cobra"

// Commands returns the commands for nodes, membership and maintenance.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		statusCommand(), nodesCommand(), agentsCommand(), quorumCommand(), eventsCommand(),
		nodeCommand(), tokenCommand(), caCommand(), leaveCommand(), recoveryCommand(), secureCommand(),
		drainCommand(), deactivateCommand(), reactivateCommand(), goneCommand(), maintenanceCommand(),
	}
}
