package tasks

import "github.com/spf13/cobra"

// Commands returns the commands run, task and framework.
func Commands() []*cobra.Command {
	task := &cobra.Command{Use: "task", Short: "List and stop tasks, read their logs and run commands in them"}
	task.AddCommand(taskListCommand(), failuresCommand(), logsCommand(), execCommand(), attachCommand(), stopCommand(),
		cpCommand(), portForwardCommand(), usageCommand())

	framework := &cobra.Command{Use: "framework", Short: "Connect, inspect and remove Mesos frameworks"}
	framework.AddCommand(frameworkListCommand(), frameworkShowCommand(), frameworkRemoveCommand(), offersCommand(),
		explainCommand())

	return []*cobra.Command{RunCommand(), task, framework}
}
