package service

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/imageclient"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/serviceclient"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/offers/extension/tasklabel"
)

func restartCommand() *cobra.Command {
	var pull bool
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		if !resolve.Selectors(c).IsZero() {
			a, err := serviceclient.GetApp(c, nodes, args[0])
			if err != nil {
				return err
			} else if pull || !cli.Waits(c) {
				return errors.New("--pull and --wait=false cannot be combined with a selector")
			}
			return serviceclient.RestartInstances(c, nodes, a.ID, a)
		}
		query := url.Values{}
		if pull {
			query.Set("pull", "true")
			if err := refreshImage(c, nodes, args[0]); err != nil {
				return err
			}
		}
		restart := serviceclient.Change{Method: http.MethodPost, Path: serviceclient.AppPath(args[0]) + "/restart"}
		restart.Only = definition.Path(args[0], "/")
		if err := restart.Run(c, nodes, query); err != nil || !pull {
			return err
		}
		a, err := serviceclient.GetApp(c, nodes, args[0])
		if err != nil {
			return err
		}
		return checkPinsAreCurrent(a.Images)
	}
	r := cli.ServiceCommand("restart SERVICE", "Perform a rolling restart of a service", cli.ExactlyOneArg("SERVICE"), run)
	r.Long = `Replaces every instance. Without --pull or "image pull", an image from an image registry keeps its digest.
To check the image registry at every start, set container.docker.forcePullImage.

With a selector, it restarts only the instances on those nodes, one at a time. Ctrl-C skips the remaining ones.`
	r.Example = "  muster service restart retail/till --node shop1"
	resolve.AddSelectors(r)
	r.Flags().BoolVar(&pull, "pull", false, "resolve the image tags again, and run their current images")
	return withWaitFlag(r)
}

// checkPinsAreCurrent returns an error if a tag has an earlier digest because its lookup has failed.
func checkPinsAreCurrent(pins tasklabel.ImagePins) error {
	for _, p := range pins {
		if p.Digest != "" && p.Reason != "" {
			return fmt.Errorf("--pull: failed to resolve %s, so the restart used its last known digest: %s", p.Name, p.Reason)
		}
	}
	return nil
}

// refreshImage updates the cached tags, which are used by the instances that have no pinned digest.
func refreshImage(c *cobra.Command, nodes *client.Client, id string) error {
	a, err := serviceclient.GetApp(c, nodes, id)
	if err != nil {
		return err
	}
	tasks := placement.ImageTasks(a.App)
	if len(tasks) == 0 {
		return fmt.Errorf("--pull: %s has no image", a.ID)
	}
	for _, t := range tasks {
		name, forcePull := placement.ImageOf(t)
		if strings.Contains(name, "@") {
			continue
		}
		err := imageclient.Refresh(c, nodes, name)
		usesCachedTag := !forcePull && a.Images.Find(name).Digest == ""
		if !usesCachedTag && cli.HasStatus(err, http.StatusForbidden) {
			continue // the nodes' caches are shared, so a group may not change them, and this restart does not need them
		}
		if err != nil && usesCachedTag {
			return fmt.Errorf("--pull: %s has no pinned digest, and its cached tag was not updated "+
				"(write a digest into the definition, or set forcePullImage): %w", name, cli.DescribeError(err, nodes))
		}
		if err != nil { // the restart pulls with the service's own credentials
			output.Notef(c, "muster: warning: failed to update the nodes' cached tag: %v", cli.DescribeError(err, nodes))
		}
	}
	return nil
}
