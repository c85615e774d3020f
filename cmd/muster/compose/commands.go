package compose

import (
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
	c.AddCommand(upCommand(files), planCommand(files), configCommand(files), psCommand(files), logsCommand(files),
		downCommand(files))
	c.AddCommand(execCommand(files), cpCommand(files), lsCommand(),
		stopCommand(files), startCommand(files), restartCommand(files))
	c.AddCommand(runCommand(files), pullCommand(files), buildCommand(files))
	dockercli.AddEquivalents(c)
	return []*cobra.Command{c}
}

func warnf(c *cobra.Command, format string, args ...any) {
	output.Notef(c, "muster: warning: "+format, args...)
}
