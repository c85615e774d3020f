package tasks

import "github.com/spf13/cobra"

// Commands returns the commands for frameworks and tasks.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		runCommand(), logsCommand(), execCommand(), attachCommand(), stopCommand(), portForwardCommand(),
		frameworksCommand(), tasksCommand(), offersCommand(), explainCommand(), usageCommand(),
	}
}
