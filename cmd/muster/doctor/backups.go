package doctor

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

// examineTransfers reports failed backups, and moves that have failed or are waiting for a confirmation.
func examineTransfers(c *cobra.Command, nodes *client.Client) (found []finding) {
	var all struct {
		Backups []marathon.BackupStatus
		Moves   []marathon.Move
	}
	for _, path := range []string{"/v2/backups", "/v2/moves"} {
		err := nodes.GetJSON(c.Context(), path, &all)
		if status, ok := errors.AsType[*client.StatusError](err); ok && status.Code == http.StatusNotFound {
			return nil // the leader runs an earlier release
		}
		if err != nil {
			return []finding{{Check: "backups", Verdict: warning, What: "not checked: " + err.Error()}}
		}
	}
	for _, b := range all.Backups {
		switch {
		case b.Lost:
			found = append(found, finding{
				Check: "backups", Verdict: trouble, What: b.Service + ": " + b.Error,
				Do: fmt.Sprintf("`muster volume backups %s` lists its backups", b.Service),
			})
		case b.Error == "" && b.Warning != "":
			found = append(found, finding{
				Check: "backups", Verdict: warning,
				What: fmt.Sprintf("instance %d of %s was backed up with a warning: %s", b.Index, b.Service, b.Warning),
				Do:   fmt.Sprintf("see `muster volume backups %s`", b.Service),
			})
		case b.Error != "":
			found = append(found, finding{
				Check: "backups", Verdict: trouble,
				What: fmt.Sprintf("the backup of instance %d of %s failed %s ago: %s",
					b.Index, b.Service, output.Since(b.Failed), b.Error),
				Do: fmt.Sprintf("fix the cause, and test it with `muster volume backup %s --index %d`", b.Service, b.Index),
			})
		}
	}
	if len(found) == 0 && len(all.Backups) > 0 {
		found = append(found, finding{Check: "backups", Verdict: fine, What: "no scheduled backup has failed"})
	}
	for _, m := range all.Moves {
		f := finding{Check: "moves", Verdict: warning}
		switch {
		case m.Warning != "":
			f.What = fmt.Sprintf("instance %d of %s: %s", m.Index, m.Service, m.Warning)
			f.Do = fmt.Sprintf("repair the disk, boot %s with its network connected, and then run "+
				"`muster service move %s --confirm`", m.FromHost, m.Service)
		case m.Retained != "" && !m.Active():
			f.What = fmt.Sprintf("the previous volumes of instance %d of %s still take space on %s",
				m.Index, m.Service, m.FromHost)
			f.Do = fmt.Sprintf("if the service works, run `muster service move %s --confirm`", m.Service)
		case m.Error != "":
			f.What = fmt.Sprintf("the %s of instance %d of %s (%s): %s", m.Kind, m.Index, m.Service, m.Phase, m.Error)
			f.Do = fmt.Sprintf("fix the cause; `muster service volumes %s` shows where the data is", m.Service)
		default:
			continue
		}
		found = append(found, f)
	}
	return found
}
