package service

import (
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/image"
	"muster/node/client"
)

func restartCommand() *cobra.Command {
	var pull bool
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		if pull {
			if err := refreshImage(c, nodes, args[0]); err != nil {
				return err
			}
		}
		return change(c, nodes, http.MethodPost, appPath(args[0])+"/restart", nil)
	}
	r := command("restart SERVICE", "Perform a rolling restart of a service", cli.ExactlyOneArg("SERVICE"), run)
	r.Long = `Replaces every instance. Without --pull, nodes reuse their cached image, even if its tag is latest.
To check the image registry at every start, set container.docker.forcePullImage.`
	r.Flags().BoolVar(&pull, "pull", false, "first pull the image again on the nodes that have cached it")
	return withDetachFlag(r)
}

func refreshImage(c *cobra.Command, nodes *client.Client, id string) error {
	a, err := getApp(c, nodes, id)
	if err != nil {
		return err
	}
	if a.Image() == "" {
		return fmt.Errorf("--pull: %s has no container.docker.image", a.ID)
	}
	return image.Refresh(c, nodes, a.Image())
}
