package compose

import (
	"errors"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/taskclient"
	"muster/node/client"
)

func cpCommand(files *projectFiles) *cobra.Command {
	p := taskclient.Copy{User: "root"}
	var number int
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		if err := p.ParseArgs("SERVICE", args[0], args[1]); err != nil {
			return err
		}
		replicas, err := findRunning(c, nodes, files, p.Target, number)
		if err != nil {
			return err
		}
		return copyFiles(c, nodes, &p, replicas)
	}
	c := cli.ServiceCommand("cp SOURCE DESTINATION", "Copy files to or from a service's running containers",
		cli.ExactArgs("SOURCE", "DESTINATION"), run)
	c.Long = `One argument is SERVICE:PATH. The other is a local path, or - for a tar archive on standard input or output.
A SOURCE that ends in /. stands for the entries of that directory. The image needs neither a shell nor tar.`
	c.Example = `  muster compose cp db:/tmp/shop.sql .
  muster compose cp ./uploads/. web:/srv/uploads`
	p.AddFlags(c)
	c.Flags().IntVar(&number, "index", 0, "number of the replica, from 1 (default: from the first, or to all)")
	resolve.AddSelectors(c)
	return c
}

// copyFiles copies from the first replica, or to all of them.
func copyFiles(c *cobra.Command, nodes *client.Client, p *taskclient.Copy, replicas []container) error {
	if p.Download {
		replicas = []container{pickFirst(c, replicas)}
	}
	if p.ReadsStdin() && len(replicas) > 1 {
		return errors.New("standard input can be copied to only one replica: use --index or --node")
	}

	for _, replica := range replicas {
		target, err := taskclient.FindContainer(c, nodes, replica.ID)
		if err != nil {
			return err
		}
		if err := p.Run(c, target, replica.Name); err != nil {
			return err
		}
	}
	return nil
}
