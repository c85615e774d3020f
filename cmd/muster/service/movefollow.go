package service

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/services/volumeops"
	"muster/node/volumes/wire"
)

const progressInterval = 2 * time.Second // between two lines about the same step

func describeProgress(p wire.Progress) string {
	switch done := humanize.IBytes(uint64(p.Done)); {
	case p.Total > 0:
		return fmt.Sprintf("%s, %s of %s (%d%%)", p.Step, done, humanize.IBytes(uint64(p.Total)), 100*p.Done/p.Total)
	case p.Done > 0:
		return p.Step + ", " + done
	}
	return p.Step
}

// progressPrinter prints each new step, and the progress within a step at intervals.
type progressPrinter struct {
	c          *cobra.Command
	step, text string
	printed    time.Time
}

func (p *progressPrinter) print(step, text string) {
	if text != p.text && text != "" && (step != p.step || time.Since(p.printed) >= progressInterval) {
		output.Notef(p.c, "%s", text)
		p.step, p.text, p.printed = step, text, time.Now()
	}
}

// An uploader sends the archive for a restore. It returns an error only if another attempt is pointless.
type uploader func(m marathon.Move) error

// followMove prints a move's progress until the instance runs on its new volumes. With untilCopied, it returns as soon
// as the data has arrived.
func followMove(
	c *cobra.Command, nodes *client.Client, m marathon.Move, upload uploader, untilCopied bool,
) (marathon.Move, error) {
	printer := progressPrinter{c: c}
	err := cli.Await(c.Context(), func() (bool, error) {
		moves, err := getMoves(c, nodes, m.Service)
		if err != nil {
			return false, err
		}
		at := slices.IndexFunc(moves, func(other marathon.Move) bool { return other.ID == m.ID })
		if at < 0 {
			return true, fmt.Errorf("the %s of %s was canceled or confirmed by another command", m.Kind, instanceName(m))
		}
		wasReverting, switchedBefore := m.Reverting, m.Finished
		switch m = moves[at]; {
		case m.Phase == volumeops.Failed, !m.Active() && wasReverting && m.Finished.Equal(switchedBefore):
			return true, errors.New(describeMove(m))
		case !m.Active(), untilCopied && m.Phase != volumeops.Reserving && m.Phase != volumeops.Copying:
			return true, nil
		case m.AwaitsUpload && upload != nil:
			if m.Error != "" {
				output.Notef(c, "retrying after: %s", m.Error)
			}
			err := upload(m)
			return err != nil, err
		}
		printer.print(m.Phase+m.Progress.Step+m.Error, describeMove(m))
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
		sets, err := getVolumes(c, nodes, m.Service)
		if err != nil {
			return false, err
		}
		at := slices.IndexFunc(sets, func(v marathon.VolumeSet) bool { return v.Index != nil && *v.Index == m.Index })
		if at < 0 || sets[at].State == services.Spare {
			return true, nil
		}
		a, err := getApp(c, nodes, m.Service)
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(*a.Tasks, func(t marathon.Task) bool {
			return t.Index != nil && *t.Index == m.Index && t.Ready(a.App)
		}) {
			return true, nil
		}
		text := fmt.Sprintf("starting %s on %s", instanceName(m), m.Host)
		f := a.LastFailure
		if f != nil && strings.HasPrefix(f.TaskID, sets[at].InstanceID) && parseTime(f.Timestamp).After(m.Finished) {
			failures[f.TaskID], text = true, text+"; last failure: "+f.Message
		}
		if len(failures) >= maxStartFailures {
			return true, fmt.Errorf("%s keeps failing on its new volumes (%s): see `muster service logs %s`, or go back "+
				"with %s", instanceName(m), a.LastFailure.Message, m.Service, suggestForMove(m, "--revert"))
		}
		printer.print(text, text)
		return false, nil
	})
}

const maxStartFailures = 3

// moveRows describes a service's moves and scheduled backups for `service show`.
func moveRows(moves []marathon.Move, backups []marathon.BackupStatus) (rows [][]string) {
	for _, m := range moves {
		rows = append(rows, []string{m.Kind, describeMove(m)})
	}
	for _, b := range backups {
		text := "none yet"
		if !b.Time.IsZero() {
			text = fmt.Sprintf("%s ago, %s, %s", output.Since(b.Time), humanize.IBytes(uint64(b.Bytes)), b.Location)
		}
		if b.Recipient != "" {
			text += ", encrypted"
		}
		if b.SameDisk {
			text += ", ON THE VOLUME'S OWN DISK"
		}
		if b.Warning != "" {
			text += "; " + b.Warning
		}
		if b.Lost {
			text = "VOLUME LOST; last backup: " + text
		} else if b.Error != "" {
			text = fmt.Sprintf("FAILED %s ago: %s; last success: %s", output.Since(b.Failed), b.Error, text)
		}
		switch {
		case b.Due && b.Offline:
			text += "; due when the node returns"
		case b.Due && !b.Retry.IsZero():
			text += "; next attempt in " + output.Duration(max(time.Until(b.Retry), 0))
		case b.Due:
			text += "; one is in progress"
		case !b.Next.IsZero():
			text += "; next in " + output.Duration(time.Until(b.Next))
		}
		rows = append(rows, []string{"backup", fmt.Sprintf("instance %d: %s", b.Index, text)})
	}
	return rows
}

// getTransfers returns a service's moves and the state of its scheduled backups.
func getTransfers(
	c *cobra.Command, nodes *client.Client, a *marathon.App,
) ([]marathon.Move, []marathon.BackupStatus, error) {
	if !a.IsResident() {
		return nil, nil, nil
	}
	moves, err := getMoves(c, nodes, a.ID)
	if errors.Is(err, errNoMoveAPI) {
		return nil, nil, nil
	}
	var response struct{ Backups []marathon.BackupStatus }
	if err == nil && a.Backup != nil {
		err = nodes.GetJSON(c.Context(), "/v2/backups?"+url.Values{"service": {a.ID}}.Encode(), &response)
	}
	return moves, response.Backups, err
}
