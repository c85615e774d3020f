package tasks

import (
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/taskclient"
)

func cpCommand() *cobra.Command {
	var p taskclient.Copy
	var f taskclient.Finder
	c := &cobra.Command{
		Use: "cp SOURCE DESTINATION", Short: "Copy files to or from the container of a running task",
		Args: cli.ExactArgs("SOURCE", "DESTINATION"),
		Long: `One argument is TASK:PATH. The other is a local path, or - for a tar archive on standard input or
output. A SOURCE that ends in /. stands for the entries of that directory.

PATH starts at the container's root, and is read or written as the task's user. The image needs
neither a shell nor tar.

TASK is a task ID, a unique ID suffix, a unique task name, or a service with one instance.`,
		Example: `  muster task cp shop/db:/tmp/shop.sql .
  muster task cp ./uploads/. web.5c0878e6:/srv/uploads`,
		PreRunE: func(_ *cobra.Command, args []string) error { return p.ParseArgs("TASK", args[0], args[1]) },
	}
	p.AddFlags(c)
	f.AddFrameworkFlag(c)
	return f.Bind(c, func([]string) error {
		container, err := f.Container(p.Target)
		if err != nil {
			return cli.DescribeError(err, f.Nodes)
		}
		return p.Run(f.Cmd, container, p.Target)
	})
}
