package resources

import "github.com/spf13/cobra"

// Commands returns the commands for roles, quotas, reservations, volumes and oversubscription.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		resourcesCommand(), reserveCommand(), unreserveCommand(), volumeCommand(),
		rolesCommand(), quotaCommand(), weightCommand(), oversubscriptionCommand(),
	}
}
