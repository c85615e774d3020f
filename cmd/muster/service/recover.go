package service

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/serviceclient"
	"muster/cmd/muster/volumeclient"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
)

func recoverCommand() *cobra.Command {
	var f moveFlags
	c := copyCommand("recover SERVICE", "Continue from the newest copy after a failure, or from any other copy",
		cli.ExactlyOneArg("SERVICE"), recoverCopy, func(c *cobra.Command, nodes *client.Client, args []string) error {
			if service := volumeclient.FindTrashedCopy(c, nodes, args[0]); service != "" {
				v, err := getOrUndelete(c, nodes, service, args[0])
				if err != nil {
					return err
				}
				return recoverCopy(c, nodes, v, args)
			}
			if !coversWriter(c) {
				return fmt.Errorf("--single-volume needs a copy: name one from `muster volume show %s`", args[0])
			}
			if err := resolveNodeFlag(c, nodes, args[0]); err != nil {
				return err
			}
			output.Notef(c, "checking that the instance's volume is unavailable")
			request := marathon.MoveRequest{Kind: storage.Recovery, Service: args[0], Force: skipsCopyCheck(c)}
			m, err := f.start(c, nodes, request)
			if err != nil {
				return err
			}
			return f.finish(c, nodes, m, nil)
		})
	c.Long = `Starts an instance on the newest copy of its data: the standby copy, the volume that a move has retained, or a
backup. The instance lacks the writes since that copy. The command fails while the instance's volume is available.

A standby copy is verified first. A missing or damaged file stops the recovery, unless you add --force.

A node that is only disconnected keeps running the old instance. When it returns, that instance stops, and its
volume is retained.

In place of SERVICE, name any copy from "muster volume show". The instance restarts on it, and its volume is kept.
The other volumes with the same writer return to their copies of the same instant.`
	c.Example = `  muster volume recover db
  muster volume recover 4f1c09ab
  muster volume recover kafka --index 2 --to node5`
	addIndexFlag(c)
	addNodeFlag(c)
	c.Flags().StringVar(&f.to, "to", "", "node that runs the instance (default: that of the copy, if it can)")
	c.Flags().Bool("force", false, "use the copy without verifying it, even if it is damaged")
	cli.AddWaitFlag(c, true)
	c.Flags().Bool(singleVolumeFlag, false,
		"use only the named copy, although the other volumes with the same writer may not match it")
	return c
}

// skipsCopyCheck reports whether --force is set.
func skipsCopyCheck(c *cobra.Command) bool { return c.Flag("force").Value.String() == "true" }

// recoverCopy gives a copy to the instance that the flags select. By default, that is the one whose data it has.
func recoverCopy(c *cobra.Command, nodes *client.Client, v marathon.VolumeSet, args []string) error {
	if err := rejectFlags(c, args[0], "to"); err != nil {
		return err
	}
	if err := resolveNodeFlag(c, nodes, v.ServiceID); err != nil {
		return err
	}
	index := indexOf(c)
	if index == nil && v.State != storage.Spare {
		index = v.CopyOf
	}
	if index == nil {
		a, err := serviceclient.GetApp(c, nodes, v.ServiceID)
		switch {
		case cli.HasStatus(err, http.StatusNotFound): // the next request explains what to do
		case err != nil:
			return err
		case a.Instances > 1 || a.IsGlobal():
			return fmt.Errorf("choose the instance of %s that gets %s with --index or --node", v.ServiceID, args[0])
		}
		index = new(0)
	}
	return attachCopy(c, nodes, v, *index)
}

func attachCopy(c *cobra.Command, nodes *client.Client, v marathon.VolumeSet, index int) (err error) {
	m := marathon.Move{Kind: storage.Attachment, Service: v.ServiceID, Index: index}
	attached := time.Now()
	route := fmt.Sprint("/attach?index=", index)
	if skipsCopyCheck(c) {
		route += "&force=true"
	}
	if !coversWriter(c) {
		route += "&groupVolumes=false"
	}
	m.ID, err = changeVolume(c, nodes, v, http.MethodPost, route, fmt.Sprint("now belongs to instance ", index))
	if err != nil {
		return err
	}
	if m.ID != "" {
		return new(moveFlags).finish(c, nodes, m, nil)
	}
	sets, _ := serviceclient.GetVolumes(c, nodes, v.ServiceID) // after a failure, `muster status` has the warning
	for _, set := range sets {
		if set.State == storage.Spare && set.Diverged {
			output.Notef(c, "warning: %s", storage.DescribeDiverged(set.InstanceID))
		}
	}
	if !cli.Waits(c) {
		return nil
	}
	m.Host, m.Finished = v.Host, attached
	return volumeclient.AwaitStart(c, nodes, m)
}

// getOrUndelete is like getVolume, but takes the volume out of the trash if it is there.
func getOrUndelete(c *cobra.Command, nodes *client.Client, service, name string) (marathon.VolumeSet, error) {
	v, notFound := getVolume(c, nodes, service, name)
	if notFound == nil && v.State != storage.Wiping {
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
