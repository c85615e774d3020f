package daemon

import "github.com/spf13/cobra"

// Commands returns the commands that set up, run and recover a node.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		initCommand(), joinCommand(), daemonCommand(), devCommand(), recoverCommand(), snapshotCommand(), purgeCommand(),
	}
}
