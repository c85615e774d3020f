package tasks

import (
	"fmt"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/taskclient"
)

func execCommand() *cobra.Command {
	var input, terminal bool
	var f taskclient.Finder
	c := &cobra.Command{
		Use: "exec [-i] [-t] TASK -- CMD [ARG…]", Short: "Run a command in the container of a task", Args: func(c *cobra.Command, args []string) error {
			if len(args) < 2 {
				return fmt.Errorf("expecting a TASK and a command: see `%s --help`", c.CommandPath())
			}
			return nil
		},
		Long: `Runs CMD in the container of a running task and exits with CMD's exit code. CMD shares the task's
files, processes, network, privileges and resource limits. It is killed when this command exits.

TASK is a task ID, a unique ID suffix, a unique task name, or a service with one instance.`,
		Example: `  muster task exec web.5c0878e6 -- ps
  muster task exec -it web.5c0878e6 -- sh`,
	}
	c.Flags().SetInterspersed(false) // flags after TASK belong to CMD
	c.Flags().BoolVarP(&input, "stdin", "i", false, "forward standard input to CMD")
	c.Flags().BoolVarP(&terminal, "tty", "t", false, "allocate a terminal for CMD")
	f.AddFrameworkFlag(c)
	return f.Bind(c, func(args []string) error {
		container, err := f.Container(args[0])
		if err != nil {
			return cli.DescribeError(err, f.Nodes)
		}
		argv := args[1:]
		if argv[0] == "--" && len(argv) > 1 {
			argv = argv[1:]
		}
		s := taskclient.Session{Args: argv, Terminal: terminal, Stdout: f.Cmd.OutOrStdout(), Stderr: f.Cmd.ErrOrStderr()}
		if input {
			s.Stdin = f.Cmd.InOrStdin()
		}
		return container.Run(f.Cmd.Context(), s)
	})
}
