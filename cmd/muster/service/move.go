package service

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/volume"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/app"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/services/volumeops"
)

// moveFlags are the flags that `service move` and `volume restore` share.
type moveFlags struct {
	to                     string
	commit, cancel, revert bool
}

func (f *moveFlags) add(c *cobra.Command, noun string) {
	addIndexFlag(c)
	c.Flags().StringVar(&f.to, "to", "", "node that gets the new volumes")
	c.Flags().BoolVar(&f.commit, "commit", false, "delete the previous volumes, which are kept after a "+noun)
	cli.AddOlderFlag(c, "confirm", "commit")
	c.Flags().BoolVar(&f.cancel, "cancel", false, "cancel a "+noun+" that has not switched to the new volumes yet")
	c.Flags().BoolVar(&f.revert, "revert", false, "go back to the previous volumes, without the changes since the "+noun)
	cli.AddYesFlag(c)
	cli.AddWaitFlag(c, true)
	volume.AddEraseFlag(c)
	c.PreRunE = func(c *cobra.Command, _ []string) error { return volume.CheckErase(c, f.commit, "--commit") }
	c.MarkFlagsMutuallyExclusive("to", "commit", "cancel", "revert")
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
	c := command("move SERVICE", "Move an instance with its persistent volumes to another node",
		cli.ExactlyOneArg("SERVICE"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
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

The original volumes are kept until you commit the move. Without flags, the command lists the service's moves.`
	c.Example = `  muster service move db --to node2
  muster service move db --commit
  muster service move kafka --index 2 --to node5`
	f.add(c, "move")
	return c
}

var errNoMoveAPI = errors.New("the leader runs an earlier release, which lacks this operation on volumes: upgrade it")

// explainMissingAPI recognizes the response of an earlier release to the routes for moves and backups.
func explainMissingAPI(err error) error {
	status, ok := errors.AsType[*client.StatusError](formatAPIError(err))
	if ok && slices.ContainsFunc([]string{"there is no such endpoint", "must be move or restore", "json: unknown field"},
		func(text string) bool { return strings.Contains(status.Text, text) }) {
		return errNoMoveAPI
	}
	return err
}

func getMoves(c *cobra.Command, nodes *client.Client, service string) ([]marathon.Move, error) {
	var response struct{ Moves []marathon.Move }
	err := nodes.GetJSON(c.Context(), "/v2/moves?"+url.Values{"service": {service}}.Encode(), &response)
	return response.Moves, explainMissingAPI(err)
}

func movePath(m marathon.Move) string { return "/v2/moves/" + url.PathEscape(m.ID) }

func (f *moveFlags) start(c *cobra.Command, nodes *client.Client, r marathon.MoveRequest) (m marathon.Move, err error) {
	if r.Index = indexOf(c); f.to != "" {
		target, err := resolve.Agent(c.Context(), nodes, f.to)
		if err != nil {
			return m, err
		}
		r.AgentID = target.ID
		if a, err := getApp(c, nodes, r.Service); err == nil && a != nil { // startMove reports an unknown service
			warnAboutFiles(c, a)
		}
	}
	return startMove(c, nodes, r)
}

// finish follows a move, unless --wait is false, and prints the result. upload may be nil.
func (f *moveFlags) finish(c *cobra.Command, nodes *client.Client, m marathon.Move, upload uploader) (err error) {
	if cli.Waits(c) || upload != nil {
		if m, err = followMove(c, nodes, m, upload, !cli.Waits(c)); err != nil {
			return err
		}
	}
	return output.Show(c, m, func(out *output.Printer) {
		out.Line("%s", describeMove(m))
		switch {
		case m.Active():
			out.Line("Follow it with `muster service show %s`.", m.Service)
		case m.Retained != "":
			out.Line("Delete the previous volumes with %s, or go back with --revert.", suggestForMove(m, "--commit"))
		}
	})
}

// MoveAway moves an instance to any other node and waits for it. It is for `muster node drain`.
func MoveAway(c *cobra.Command, nodes *client.Client, service string, index int) error {
	if a, err := getApp(c, nodes, service); err == nil && a.IsGlobal() { // startMove reports an error
		output.Notef(c, "warning: %s is global, so its volume stays on the node: save it with "+
			"`muster volume backup %[1]s FILE --index %d`", service, index)
		return nil
	}
	m, err := startMove(c, nodes, marathon.MoveRequest{Service: service, Index: &index})
	if err == nil {
		m, err = followMove(c, nodes, m, nil, false)
	}
	if err != nil {
		return formatAPIError(err)
	}
	if m.Warning != "" {
		output.Notef(c, "warning: %s", m.Warning)
		m.Warning = ""
	}
	output.Notef(c, "%s until you run %s", describeMove(m), suggestForMove(m, "--commit"))
	return nil
}

// manageMoves confirms, cancels, reverts or lists the moves of a service.
func (f *moveFlags) manageMoves(c *cobra.Command, nodes *client.Client, service string) error {
	if service = app.Path(service, "/"); service == "/" {
		return errors.New(`"/" is not the ID of a service`)
	}
	if _, err := getApp(c, nodes, service); err != nil {
		return err
	}
	moves, err := getMoves(c, nodes, service)
	if err != nil {
		return err
	}
	if index := indexOf(c); index != nil {
		moves = slices.DeleteFunc(moves, func(m marathon.Move) bool { return m.Index != *index })
	}
	switch {
	case len(moves) == 0 && (f.commit || f.cancel || f.revert):
		return fmt.Errorf("%s has no move or restore in progress, and no retained volumes", service)
	case f.commit:
		retained := func(v apitypes.Volume) bool {
			return v.Instance != "" && slices.ContainsFunc(moves, func(m marathon.Move) bool { return m.Retained == v.Instance })
		}
		return volume.Delete(c, nodes, retained, func() error { return confirmMoves(c, nodes, moves) })
	case f.cancel:
		return cancelMoves(c, nodes, moves)
	case f.revert:
		return f.revertMove(c, nodes, moves)
	}
	return output.Show(c, moves, func(out *output.Printer) {
		for _, m := range moves {
			out.Line("%s", describeMove(m))
		}
		if len(moves) == 0 {
			out.Line("%s has no moves: start one with --to NODE", service)
		}
	})
}

// changeMoves sends a request for each move, and prints what describe returns for it.
func changeMoves(
	c *cobra.Command, nodes *client.Client, moves []marathon.Move, method, suffix string,
	describe func(marathon.Move) string,
) error {
	for _, m := range moves {
		if err := nodes.SendJSON(c.Context(), method, movePath(m)+suffix, nil, nil); err != nil {
			return err
		}
	}
	return output.Show(c, moves, func(out *output.Printer) {
		for _, m := range moves {
			out.Line("%s", describe(m))
		}
	})
}

func confirmMoves(c *cobra.Command, nodes *client.Client, moves []marathon.Move) error {
	if finished := slices.DeleteFunc(slices.Clone(moves), marathon.Move.Active); len(finished) > 0 {
		moves = finished
	}
	return changeMoves(c, nodes, moves, http.MethodPost, "/confirm", func(m marathon.Move) string {
		if m.Retained == "" {
			return fmt.Sprintf("%s has no retained volumes", instanceName(m))
		}
		return fmt.Sprintf("the previous volumes of %s on %s are being deleted", instanceName(m), m.FromHost)
	})
}

func cancelMoves(c *cobra.Command, nodes *client.Client, moves []marathon.Move) error {
	switched := func(m marathon.Move) bool { return m.Phase == volumeops.Switched }
	if open := slices.DeleteFunc(slices.Clone(moves), switched); len(open) > 0 {
		moves = open
	}
	return changeMoves(c, nodes, moves, http.MethodDelete, "", func(m marathon.Move) string {
		return fmt.Sprintf("canceled: %s keeps its current volumes, and no data was lost", instanceName(m))
	})
}

func (f *moveFlags) revertMove(c *cobra.Command, nodes *client.Client, moves []marathon.Move) error {
	service := moves[0].Service
	if moves = slices.DeleteFunc(moves, func(m marathon.Move) bool { return m.Retained == "" }); len(moves) == 0 {
		return fmt.Errorf("%s has no retained volumes to go back to", service)
	}
	m := slices.MaxFunc(moves, func(a, b marathon.Move) int { return a.Finished.Compare(b.Finished) })
	if slices.ContainsFunc(moves, func(other marathon.Move) bool { return other.Index != m.Index }) {
		return fmt.Errorf("several instances of %s have retained volumes: choose one with --index", m.Service)
	}
	if !cli.IsConfirmed(c) {
		return fmt.Errorf("%s would go back to its volumes on %s as they were at %s (%s ago), and lose every write since "+
			"then. Its current volumes would be kept until you commit. To go back, add --yes. "+
			"`muster volume show %s` lists the other copies",
			instanceName(m), m.FromHost, m.Finished.Local().Format(time.DateTime), output.Since(m.Finished), m.Service)
	}
	if err := nodes.SendJSON(c.Context(), http.MethodPost, movePath(m)+"/revert", nil, nil); err != nil {
		return err
	}
	m.Phase, m.Reverting = volumeops.Copying, true
	return f.finish(c, nodes, m, nil)
}

// suggestForMove returns the command that applies a flag to a move or restore. Without the index, it would also apply
// to those of other instances.
func suggestForMove(m marathon.Move, flag string) string {
	command := "service move"
	if m.Kind == volumeops.Restore {
		command = "volume restore"
	}
	return fmt.Sprintf("`muster %s %s --index %d %s`", command, m.Service, m.Index, flag)
}

func instanceName(m marathon.Move) string {
	return fmt.Sprintf("instance %d of %s", m.Index, m.Service)
}

// describeMove describes the state of a move in one line.
func describeMove(m marathon.Move) string {
	name := instanceName(m)
	var text string
	switch {
	case m.Phase == volumeops.Failed:
		return fmt.Sprintf("the %s of %s failed, and it keeps its volumes: %s", m.Kind, name, m.Error)
	case m.Reverting:
		return fmt.Sprintf("%s is going back to %s: %s", name, m.FromHost, describeStep(m))
	case m.Active() && m.Kind != volumeops.Relocation:
		return fmt.Sprintf("%s is being restored on %s: %s", name, m.Host, describeStep(m))
	case m.Active():
		return fmt.Sprintf("%s is moving from %s to %s: %s", name, m.FromHost, m.Host, describeStep(m))
	case m.Kind == volumeops.Restore:
		text = fmt.Sprintf("%s was restored on %s from %s, taken at %s", name, m.Host,
			cmp.Or(m.Transfer.Archive, "a file"), m.Transfer.BackupTime.Local().Format(time.DateTime))
	case m.Kind == volumeops.Recovery || m.Kind == volumeops.Attachment:
		text = fmt.Sprintf("%s continues on %s from a copy", name, m.Host)
		if taken := m.Transfer.BackupTime; !taken.IsZero() {
			text += " taken at " + taken.Local().Format(time.DateTime)
		}
	case m.Kind == volumeops.Revert:
		text = fmt.Sprintf("%s went back to %s", name, m.Host)
	default:
		text = fmt.Sprintf("%s moved to %s", name, m.Host)
	}
	if m.Error != "" {
		text += "; going back failed (" + m.Error + ")"
	}
	if m.Retained != "" {
		text += "; its previous volumes are kept on " + m.FromHost
	}
	if m.Warning != "" {
		text += ". Warning: " + m.Warning
	}
	return text
}

func describeStep(m marathon.Move) string {
	var text string
	switch {
	case m.Phase == volumeops.Reserving:
		text = "waiting for resources"
	case m.AwaitsUpload:
		text = "waiting for `muster volume restore` to upload the file"
	case m.Phase == volumeops.Copying:
		text = cmp.Or(describeProgress(m.Progress), "connecting")
	case m.Phase == volumeops.Ready:
		text = "waiting to stop the instance"
	case m.Phase == volumeops.Stopping:
		text = "stopping the instance"
	case m.Kind == volumeops.Relocation && !m.Reverting:
		text = "copying and verifying the last changes"
	default:
		text = "checking that the instance has stopped"
	}
	if m.Waiting != "" {
		text += " (" + m.Waiting + ")"
	}
	if m.Error != "" {
		text += "; retrying after: " + m.Error
	}
	return text
}
