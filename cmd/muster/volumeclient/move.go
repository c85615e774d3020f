package volumeclient

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/serviceclient"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
)

// GetMoves returns the moves and restores of a service or a group volume, and of the volumes that move with it.
func GetMoves(c *cobra.Command, nodes *client.Client, service string) ([]marathon.Move, error) {
	var response struct{ Moves []marathon.Move }
	err := nodes.GetJSON(c.Context(), "/v2/moves?"+url.Values{"service": {service}, "related": {"true"}}.Encode(),
		&response)
	return response.Moves, err
}

// MovePath returns the API path of a move.
func MovePath(m marathon.Move) string { return "/v2/moves/" + url.PathEscape(m.ID) }

// MoveAway moves volumes to any other node and waits for them. It is for `muster node drain`.
func MoveAway(c *cobra.Command, nodes *client.Client, v marathon.VolumeSet) error {
	if a, err := serviceclient.GetApp(c, nodes, v.ServiceID); v.Global || err == nil && a.IsGlobal() {
		output.Notef(c, "warning: %s is global, so its volume stays on the node: save it with "+
			"`muster volume backup %[1]s FILE --index %d`", PlainName(v.ServiceID), *v.Index)
		return nil
	}
	m, err := StartMove(c, nodes, marathon.MoveRequest{Service: v.ServiceID, Index: v.Index})
	if v.GroupVolume != "" && cli.HasStatus(err, http.StatusUnprocessableEntity) {
		output.Notef(c, "warning: %s stays on the node: %v", v.GroupVolume, cli.FormatAPIError(err))
		return nil
	}
	if err == nil {
		m, err = FollowMove(c, nodes, m, nil, false)
	}
	if err != nil {
		return cli.FormatAPIError(err)
	}
	for _, m := range WithCompanions(c, nodes, m) {
		if m.Warning != "" {
			output.Notef(c, "warning: %s", m.Warning)
			m.Warning = ""
		}
		output.Notef(c, "%s until you run %s", DescribeMove(m), SuggestRemoval(m))
	}
	return nil
}

// WithCompanions returns a move, followed by those that were started together with it.
func WithCompanions(c *cobra.Command, nodes *client.Client, m marathon.Move) []marathon.Move {
	all := []marathon.Move{m}
	if m.Together == "" {
		return all
	}
	var response struct{ Moves []marathon.Move }
	if err := nodes.GetJSON(c.Context(), "/v2/moves", &response); err != nil {
		output.Notef(c, "warning: failed to list the volumes that have moved with it: %v",
			cli.DescribeError(err, nodes))
	}
	return append(all, slices.DeleteFunc(response.Moves, func(other marathon.Move) bool {
		return other.Together != m.Together || other.ID == m.ID
	})...)
}

// SuggestForMove returns the command that applies a flag to a move or restore. Without the index, it would also apply
// to those of other instances.
func SuggestForMove(m marathon.Move, flag string) string {
	command := "service move"
	if m.Kind == storage.Restore {
		command = "volume restore"
	}
	return fmt.Sprintf("`muster %s %s --index %d %s`", command, PlainName(m.Service), m.Index, flag)
}

// PlainName returns the path of a tracked group volume, and any other ID unchanged.
func PlainName(id string) string { return cmp.Or(storage.GroupVolumePath(id), id) }

// InstanceName names the instance of a move in messages.
func InstanceName(m marathon.Move) string {
	if name := storage.GroupVolumePath(m.Service); name != "" {
		return "the volume " + name
	}
	return fmt.Sprintf("instance %d of %s", m.Index, m.Service)
}

// DescribeMove describes the state of a move in one line.
func DescribeMove(m marathon.Move) string {
	name := InstanceName(m)
	var text string
	switch {
	case m.Phase == storage.Failed:
		return fmt.Sprintf("the %s of %s failed before it switched volumes: %s", m.Kind, name, m.Error)
	case m.Reverting:
		return fmt.Sprintf("%s is going back to %s: %s", name, m.FromHost, describeStep(m))
	case m.Active() && m.Kind != storage.Relocation:
		return fmt.Sprintf("%s is being restored on %s: %s", name, m.Host, describeStep(m))
	case m.Active():
		return fmt.Sprintf("%s is moving from %s to %s: %s", name, m.FromHost, m.Host, describeStep(m))
	case m.Kind == storage.Restore:
		text = fmt.Sprintf("%s was restored on %s from %s, taken at %s", name, m.Host,
			cmp.Or(m.Transfer.Archive, "a file"), m.Transfer.BackupTime.Local().Format(time.DateTime))
	case m.Kind == storage.Recovery || m.Kind == storage.Attachment:
		text = fmt.Sprintf("%s continues on %s from a copy", name, m.Host)
		if taken := m.Transfer.BackupTime; !taken.IsZero() {
			text += " taken at " + taken.Local().Format(time.DateTime)
		}
	case m.Kind == storage.Revert:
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
	case m.Phase == storage.Reserving:
		text = "waiting for resources"
	case m.AwaitsUpload:
		text = "waiting for `muster volume restore` to upload the file"
	case m.Phase == storage.Copying:
		text = cmp.Or(DescribeProgress(m.Progress), "connecting")
	case m.Phase == storage.Ready:
		text = "waiting to stop the instance"
	case m.Phase == storage.Stopping:
		text = "stopping the instance"
	case m.Kind == storage.Relocation && !m.Reverting:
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
