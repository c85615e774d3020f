package service

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/serviceclient"
	"muster/cmd/muster/volumeclient"
	"muster/node/apitypes"
	"muster/node/client"
)

func removeCommand() *cobra.Command {
	c := withWaitFlag(cli.ServiceCommand("rm SERVICE…", "Stop and delete services", cli.AtLeastOneArg("SERVICE"), stop))
	c.Long = `Stops and deletes services in one deployment. If any of them cannot be deleted, nothing changes.`
	c.Example = `  muster service rm web
  muster service rm db --wipe`
	c.Flags().Bool("wipe", false, "also delete the data in persistent volumes")
	volumeclient.AddEraseFlag(c)
	cli.RequireWait(c, "erase")
	return cli.MarkDestructive(c)
}

func stop(c *cobra.Command, nodes *client.Client, args []string) error {
	wipe, err := c.Flags().GetBool("wipe")
	if err != nil {
		return err
	}
	if err := volumeclient.CheckErase(c, wipe, "--wipe"); err != nil {
		return err
	}
	var ids, effects []string
	for _, id := range args {
		a, err := serviceclient.GetApp(c, nodes, id)
		if err != nil {
			return fmt.Errorf("%s: %w", id, cli.FormatAPIError(err))
		}
		if a.IsResident() && !wipe {
			return fmt.Errorf("%s has data in persistent volumes: use --wipe to delete the data too, or `muster service scale` to 0 to stop the service and keep the data", id)
		}
		if !slices.Contains(ids, a.ID) {
			ids = append(ids, a.ID)
			effects = append(effects, fmt.Sprintf("delete the service %s, and stop %s", a.ID, output.Count(a.Running+a.Staged, "instance")))
		}
	}

	scope := func(v apitypes.Volume) bool { return v.Kind == apitypes.ServiceVolume && slices.Contains(ids, v.Owner) }
	err = cli.Approve(c, func() ([]string, error) {
		if wipe {
			return append(effects, volumeclient.DeletionEffects(c, nodes, scope)...), nil
		}
		return effects, nil
	})
	if err != nil {
		return err
	}

	if !wipe {
		return deleteAndFollow(c, nodes, ids)
	}
	return volumeclient.Delete(c, nodes, scope, func() error { return deleteAndFollow(c, nodes, ids) })
}

// deleteAndFollow deletes the services in a single deployment.
func deleteAndFollow(c *cobra.Command, nodes *client.Client, ids []string) error {
	const query = "?force=true&pods=true"
	path := serviceclient.AppPath(ids[0]) + query
	if len(ids) > 1 {
		path = "/v2/apps" + query + "&" + url.Values{"id": ids}.Encode()
	}
	var d serviceclient.Deployment
	if err := nodes.SendJSON(c.Context(), http.MethodDelete, path, nil, &d); err != nil {
		return err
	}
	if !cli.Waits(c) {
		return output.Show(c, d, d.PrintDetached)
	}

	d.Deleted = ids
	if err := serviceclient.Follow(c, nodes, d); err != nil {
		return err
	}
	return output.Show(c, d, func(*output.Printer) {})
}
