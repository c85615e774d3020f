package service

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/serviceclient"
	"muster/cmd/muster/volumeclient"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
)

// moveFlags are the flags that `service move` and `volume restore` share.
type moveFlags struct {
	to     string
	cancel bool
}

func (f *moveFlags) add(c *cobra.Command, noun string) {
	addIndexFlag(c)
	c.Flags().StringVar(&f.to, "to", "", "node that gets the new volumes")
	c.Flags().BoolVar(&f.cancel, "cancel", false, "cancel a "+noun+" that has not switched to the new volumes yet")
	cli.AddWaitFlag(c, true)
	c.MarkFlagsMutuallyExclusive("to", "cancel")
}

func addIndexFlag(c *cobra.Command) {
	c.Flags().Int("index", 0, "index of the instance; required if the service has several")
}

// indexOf returns the value of --index, or nil if it was not given.
func indexOf(c *cobra.Command) *int {
	if n, err := c.Flags().GetInt("index"); err == nil && c.Flags().Changed("index") {
		return &n
	}
	return nil
}

func moveCommand() *cobra.Command {
	var f moveFlags
	c := cli.ServiceCommand("move SERVICE", "Move an instance with its volumes to another node",
		cli.ExactlyOneArg("SERVICE"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			if err := resolveNodeFlag(c, nodes, args[0]); err != nil {
				return err
			}
			if f.to == "" {
				return f.manageMoves(c, nodes, args[0])
			}
			m, err := f.start(c, nodes, marathon.MoveRequest{Service: args[0]})
			if err != nil {
				return err
			}
			return f.finish(c, nodes, m, nil)
		})
	c.Long = `Copies the volumes of an instance to another node while the instance runs. The instance then stops, the last
changes are copied and verified, and it starts on the new node. The move continues if this command is interrupted.

A group volume moves with all services and jobs that mount it, and with their other volumes.
SERVICE may also be its name.

The original volumes are kept until you delete them. Without flags, the command lists the service's moves.`
	c.Example = `  muster service move db --to node2
  muster service move kafka --index 2 --to node5`
	f.add(c, "move")
	addNodeFlag(c)
	return c
}

func (f *moveFlags) start(c *cobra.Command, nodes *client.Client, r marathon.MoveRequest) (m marathon.Move, err error) {
	if r.Index = indexOf(c); f.to != "" {
		target, err := resolve.Agent(c.Context(), nodes, f.to)
		if err != nil {
			return m, err
		}
		r.AgentID = target.ID
		if a, err := serviceclient.GetApp(c, nodes, r.Service); err == nil && a != nil { // StartMove reports the error
			serviceclient.WarnAboutFiles(c, a)
		}
	}
	return volumeclient.StartMove(c, nodes, r)
}

// finish follows a move, unless --wait is false, and prints the result. upload may be nil.
func (f *moveFlags) finish(
	c *cobra.Command, nodes *client.Client, m marathon.Move, upload volumeclient.Uploader,
) (err error) {
	if cli.Waits(c) || upload != nil {
		atStart := m.Warning // the leader does not store which volumes a restore omits
		if m, err = volumeclient.FollowMove(c, nodes, m, upload, !cli.Waits(c)); err != nil {
			return err
		}
		if atStart != "" && atStart != m.Warning {
			m.Warning = strings.TrimSuffix(atStart+"; "+m.Warning, "; ")
		}
	}
	all := volumeclient.WithCompanions(c, nodes, m)
	return output.Show(c, m, func(out *output.Printer) {
		for _, one := range all {
			out.Line("%s", volumeclient.DescribeMove(one))
		}
		switch {
		case len(all) > 1 && !m.Active():
			adviseOnCompanions(out, all)
		case m.Active() && storage.GroupVolumePath(m.Service) != "":
			out.Line("Follow it with `muster service move %s`.", volumeclient.PlainName(m.Service))
		case m.Active():
			out.Line("Follow it with `muster service show %s`.", m.Service)
		case m.Retained != "" && (m.Kind == storage.Recovery || m.Kind == storage.Attachment):
			out.Line("They may have later writes. Once their node is up, save them with `muster volume backup %s FILE`, "+
				"or delete them with %s.", storage.CopyID(m.Retained), volumeclient.SuggestRemoval(m))
		case m.Retained != "" && m.Kind == storage.Restore && m.Warning != "": // it may have no counterparts
			out.Line("Delete the previous volumes with %s, or go back with `muster volume recover %s --single-volume`.",
				volumeclient.SuggestRemoval(m), storage.CopyID(m.Retained))
		case m.Retained != "":
			out.Line("Delete the previous volumes with %s, or go back with %s.",
				volumeclient.SuggestRemoval(m), volumeclient.SuggestReturn(m))
		}
	})
}

// adviseOnCompanions names the commands for the volumes that were retained by moves that have switched together.
func adviseOnCompanions(out *output.Printer, all []marathon.Move) {
	var removals, copies []string
	for _, m := range all {
		if m.Retained != "" {
			removals, copies = append(removals, volumeclient.SuggestRemoval(m)),
				append(copies, storage.CopyID(m.Retained))
		}
	}
	switch kind := all[0].Kind; {
	case removals == nil:
	case kind == storage.Recovery || kind == storage.Attachment:
		out.Line("The previous volumes (%s) may have later writes. Once their node is up, save them with "+
			"`muster volume backup COPY FILE`, or delete each with `muster volume rm COPY`.", strings.Join(copies, ", "))
	case kind == storage.Restore: // the volumes have the same writer
		out.Line("Delete the previous volumes with %s, or go back to all of them with `muster volume recover %s`.",
			strings.Join(removals, ", "), copies[0])
	default:
		out.Line("Delete the previous volumes with %s, or move them all back with %s.",
			strings.Join(removals, ", "), volumeclient.SuggestForMove(all[0], "--to "+all[0].FromHost))
	}
}

// manageMoves cancels or lists the moves of a service.
func (f *moveFlags) manageMoves(c *cobra.Command, nodes *client.Client, service string) error {
	if service = definition.Path(service, "/"); service == "/" {
		return errors.New(`"/" is not the ID of a service`)
	}
	if _, err := serviceclient.GetApp(c, nodes, service); err != nil && len(trackedVolumes(c, nodes, service)) == 0 {
		return err
	}
	moves, err := volumeclient.GetMoves(c, nodes, service)
	if err != nil {
		return err
	}
	if index := indexOf(c); index != nil {
		together := map[string]bool{}
		for _, m := range moves {
			together[m.Together] = together[m.Together] || m.Together != "" && m.Index == *index
		}
		moves = slices.DeleteFunc(moves, func(m marathon.Move) bool {
			return m.Index != *index &&
				!together[m.Together]
		})
	}
	if f.cancel && len(moves) == 0 {
		return fmt.Errorf("%s has no move or restore in progress", service)
	}
	if f.cancel {
		return cancelMoves(c, nodes, moves)
	}
	return output.Show(c, moves, func(out *output.Printer) {
		for _, m := range moves {
			out.Line("%s", volumeclient.DescribeMove(m))
		}
		if len(moves) == 0 {
			out.Line("%s has no moves: start one with --to NODE", service)
		}
	})
}

func cancelMoves(c *cobra.Command, nodes *client.Client, moves []marathon.Move) error {
	switched := func(m marathon.Move) bool { return m.Phase == storage.Switched }
	if open := slices.DeleteFunc(slices.Clone(moves), switched); len(open) > 0 {
		moves = open
	}
	canceled := map[string]bool{} // one request cancels all that were started together
	moves = slices.DeleteFunc(moves, func(m marathon.Move) bool {
		repeated := canceled[m.Together] && m.Active()
		canceled[m.Together] = canceled[m.Together] || m.Together != "" && m.Active()
		return repeated
	})
	for _, m := range moves {
		if err := nodes.SendJSON(c.Context(), http.MethodDelete, volumeclient.MovePath(m), nil, nil); err != nil {
			return err
		}
	}
	return output.Show(c, moves, func(out *output.Printer) {
		for _, m := range moves {
			out.Line("canceled: %s", describeAfterCancel(c, nodes, m))
		}
	})
}

// describeAfterCancel describes the volumes with which a canceled move leaves its instance.
func describeAfterCancel(c *cobra.Command, nodes *client.Client, m marathon.Move) string {
	name := volumeclient.InstanceName(m)
	sets, _ := serviceclient.GetVolumes(c, nodes, m.Service) // after a failure, `muster status` reports any loss
	for _, v := range sets {
		if v.State == storage.Lost && v.Index != nil && *v.Index == m.Index {
			return fmt.Sprintf("%s has lost its data on %s: `muster volume show %s` lists the remaining copies", name,
				v.Host, volumeclient.PlainName(m.Service))
		}
	}
	return name + " keeps its current volumes"
}
