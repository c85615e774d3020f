package volumeclient

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/serviceclient"
	"muster/node/client"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/services/protection"
)

// An Uploader sends the archive for a restore. It returns an error only if another attempt is pointless.
type Uploader func(m marathon.Move) error

// FollowMove prints a move's progress until the instance runs on its new volumes. With untilCopied, it returns as soon
// as the data has arrived.
func FollowMove(
	c *cobra.Command, nodes *client.Client, m marathon.Move, upload Uploader, untilCopied bool,
) (marathon.Move, error) {
	printer := progressPrinter{c: c}
	err := cli.Await(c.Context(), func() (bool, error) {
		moves, err := GetMoves(c, nodes, m.Service)
		if err != nil {
			return false, err
		}
		at := slices.IndexFunc(moves, func(other marathon.Move) bool { return other.ID == m.ID })
		if at < 0 {
			return true, fmt.Errorf("the %s of %s was canceled or confirmed by another command", m.Kind, InstanceName(m))
		}
		wasReverting, switchedBefore := m.Reverting, m.Finished
		switch m = moves[at]; {
		case m.Phase == protection.Failed, !m.Active() && wasReverting && m.Finished.Equal(switchedBefore):
			return true, errors.New(DescribeMove(m))
		case !m.Active(), untilCopied && m.Phase != protection.Reserving && m.Phase != protection.Copying:
			return true, nil
		case m.AwaitsUpload && upload != nil:
			if m.Error != "" {
				output.Notef(c, "retrying after: %s", m.Error)
			}
			err := upload(m)
			return err != nil, err
		}
		printer.print(m.Phase+m.Progress.Step+m.Error, DescribeMove(m))
		return false, nil
	})
	if err != nil || untilCopied {
		return m, err
	}
	return m, awaitInstance(c, nodes, m, &printer)
}

// awaitInstance waits until the instance of a finished move is ready, unless the service does not need it.
func awaitInstance(c *cobra.Command, nodes *client.Client, m marathon.Move, printer *progressPrinter) error {
	failures := map[string]bool{}
	return cli.Await(c.Context(), func() (bool, error) {
		sets, err := serviceclient.GetVolumes(c, nodes, m.Service)
		if err != nil {
			return false, err
		}
		at := slices.IndexFunc(sets, func(v marathon.VolumeSet) bool { return v.Index != nil && *v.Index == m.Index })
		if at < 0 || sets[at].State == services.Spare {
			return true, nil
		}
		a, err := serviceclient.GetApp(c, nodes, m.Service)
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(*a.Tasks, func(t marathon.Task) bool {
			return t.Index != nil && *t.Index == m.Index && t.Ready(a.App)
		}) {
			return true, nil
		}
		text := fmt.Sprintf("starting %s on %s", InstanceName(m), m.Host)
		f := a.LastFailure
		if f != nil && strings.HasPrefix(f.TaskID, sets[at].InstanceID) &&
			serviceclient.ParseTime(f.Timestamp).After(m.Finished) {
			failures[f.TaskID], text = true, text+"; last failure: "+f.Message
		}
		if len(failures) >= maxStartFailures {
			return true, fmt.Errorf("%s keeps failing on its new volumes (%s): see `muster service logs %s`, or choose "+
				"another copy from `muster volume show %[3]s`", InstanceName(m), a.LastFailure.Message, m.Service)
		}
		printer.print(text, text)
		return false, nil
	})
}

const maxStartFailures = 3
