package service

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/volumeclient"
	"muster/node/client"
	"muster/node/frameworks/app"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/services/protection"
)

func recoverCommand() *cobra.Command {
	var f moveFlags
	c := volumeCommand("recover SERVICE", "Continue from the newest copy after a node or its disk has failed",
		cli.ExactlyOneArg("SERVICE"), func(c *cobra.Command, nodes *client.Client, args []string) error {
			if err := resolveNodeFlag(c, nodes, args[0]); err != nil {
				return err
			}
			output.Notef(c, "checking that the instance's volume is unavailable")
			m, err := f.start(c, nodes, marathon.MoveRequest{Kind: protection.Recovery, Service: args[0]})
			if err != nil {
				return err
			}
			return f.finish(c, nodes, m, nil)
		})
	c.Long = `Starts an instance on the newest copy of its data: the standby copy, the volume that a move has retained, or a
backup. The instance lacks the writes since that copy. The command fails while the instance's volume is available.

A node that is only disconnected keeps running the old instance. When it returns, that instance stops, and its
volume is retained.`
	c.Example = `  muster volume recover db
  muster volume recover kafka --index 2 --to node5`
	addIndexFlag(c)
	addNodeFlag(c)
	c.Flags().StringVar(&f.to, "to", "", "node that runs the instance (default: that of the copy, if it can)")
	cli.AddWaitFlag(c, true)
	return c
}

func attachCommand() *cobra.Command {
	c := cli.ServiceCommand("attach SERVICE VOLUME INDEX", "Give an instance another copy of its volumes",
		cli.ExactArgs("SERVICE", "VOLUME", "INDEX"), attach)
	c.Long = `Restarts instance INDEX on any copy that "muster volume show" lists. Its current volume is kept.`
	c.Example = "  muster volume recover --attach db 4f1c09ab 0"
	return c
}

func attach(c *cobra.Command, nodes *client.Client, args []string) error {
	index, err := strconv.Atoi(args[2])
	if err != nil {
		return fmt.Errorf("INDEX: %q is not an instance index", args[2])
	}
	m := marathon.Move{Kind: protection.Attachment, Service: app.Path(args[0], "/"), Index: index}
	name, backup, err := splitLocation(args)
	switch {
	case err != nil:
	case backup != "":
		m, err = volumeclient.StartMove(c, nodes,
			marathon.MoveRequest{Kind: protection.Restore, Service: m.Service, Index: &index, From: backup})
	default:
		var v marathon.VolumeSet
		if v, err = getOrUndelete(c, nodes, m.Service, name); err == nil {
			m.ID, err = changeVolume(c, nodes, v, http.MethodPost, fmt.Sprint("/attach?index=", index),
				fmt.Sprint("now belongs to instance ", index))
		}
	}
	if err != nil || m.ID == "" {
		return err
	}
	return new(moveFlags).finish(c, nodes, m, nil)
}

// getOrUndelete is like getVolume, but takes the volume out of the trash if it is there.
func getOrUndelete(c *cobra.Command, nodes *client.Client, service, name string) (marathon.VolumeSet, error) {
	v, notFound := getVolume(c, nodes, service, name)
	if notFound == nil && v.State != services.Wiping {
		return v, nil
	}
	all, err := volumeclient.OfService(c, nodes, service)
	if err != nil {
		output.Notef(c, "warning: failed to look in the trash: %v", err)
	}
	at := slices.IndexFunc(all, func(e volumeclient.Stored) bool {
		return e.Entry != "" && slices.Contains([]string{e.Entry, e.Instance, shortID(marathon.VolumeSet{InstanceID: e.Instance})}, name)
	})
	if at < 0 {
		return v, notFound
	}
	for _, e := range all {
		if e.Entry != "" && e.Instance == all[at].Instance {
			if err := e.Undelete(c, nodes); err != nil {
				return v, fmt.Errorf("undelete %s: %w", name, err)
			}
		}
	}
	return getVolume(c, nodes, service, all[at].Instance)
}
