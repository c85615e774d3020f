package tasks

import (
	"errors"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/taskclient"
)

func attachCommand() *cobra.Command {
	var a taskclient.Attachment
	var f taskclient.Finder
	var keys string
	c := &cobra.Command{
		Use: "attach [-i] [-t] TASK", Short: "Attach to the terminal of a running task", Args: cli.ExactlyOneArg("TASK"),
		Long: `Streams a task's output from now until the task exits, and exits with the task's exit code. With -i,
also forwards standard input to the task. The task must have been launched with a terminal (tty_info
in its ContainerInfo).

To detach and leave the task running, press Ctrl-C. With -it, press the --detach-keys sequence
instead.`,
		Example: `  muster task attach -it shell.5c0878e6`,
		PreRunE: func(*cobra.Command, []string) (err error) {
			if a.Keys, err = taskclient.ParseKeys(keys); err == nil && a.Terminal && !a.Input {
				return errors.New("-t requires -i")
			}
			return err
		},
	}
	c.Flags().BoolVarP(&a.Input, "stdin", "i", false, "forward standard input to the task")
	c.Flags().BoolVarP(&a.Terminal, "tty", "t", false, "forward all keys and the terminal size to the task (requires -i)")
	c.Flags().StringVar(&keys, "detach-keys", "ctrl-p,ctrl-q", "key sequence that detaches when -t is set; \"\" disables it")
	f.AddFrameworkFlag(c)
	return f.Bind(c, func(args []string) error {
		container, err := f.Container(args[0])
		if a.Task = args[0]; err != nil {
			return cli.DescribeError(err, f.Nodes)
		}
		return a.Run(f.Cmd, container)
	})
}
