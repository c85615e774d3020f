package compose

import (
	"fmt"

	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/dockercli"
	"muster/cmd/muster/output"
)

// Commands returns the "compose" command with its subcommands.
func Commands() []*cobra.Command {
	files := &projectFiles{}
	c := &cobra.Command{
		Use: "compose", Short: "Run the services of a Compose file",
		Example: `  muster compose up
  muster compose -f compose.yaml -f production.yaml up --dry-run
  muster compose logs --follow web`,
		Long: `Runs a Compose project on the cluster. The project NAME becomes the group /NAME, and its services reach
each other by their Compose names. Every key that muster does not support causes a warning or an error.`,
	}
	files.addFlags(c)
	c.AddCommand(upCommand(files), configCommand(files), psCommand(files), logsCommand(files),
		downCommand(files))
	c.AddCommand(execCommand(files), cpCommand(files), lsCommand(),
		stopCommand(files), startCommand(files), restartCommand(files))
	c.AddCommand(runCommand(files), pullCommand(files), buildCommand(files))
	c.AddCommand(historyCommand(files), diffCommand(files), rollbackCommand(files), cancelCommand(files))
	files.addCompletion(c)
	dockercli.AddEquivalents(c)
	addUnsupportedCommands(c)
	return []*cobra.Command{c}
}

// addUnsupportedCommands adds the other commands of Docker Compose, each of which names its equivalent.
func addUnsupportedCommands(compose *cobra.Command) {
	for name, advice := range dockercli.OtherCommands {
		c := &cobra.Command{
			Use: name, Short: "Not supported", Long: "Not supported: " + advice, Hidden: true, DisableFlagParsing: true,
			RunE: func(*cobra.Command, []string) error {
				return fmt.Errorf("compose %s is not supported: %s", name, advice)
			},
		}
		output.AddFlag(c)
		compose.AddCommand(c)
	}
}

func warnf(c *cobra.Command, format string, args ...any) {
	output.Notef(c, "muster: warning: "+format, args...)
}
