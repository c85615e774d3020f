package doctor

import (
	"errors"
	"net/http"

	"github.com/spf13/cobra"

	"muster/node/client"
	"muster/node/frameworks/services"
)

// examineRecovery reports orphaned volumes, and the differences that a recovery has found.
func examineRecovery(c *cobra.Command, nodes *client.Client) (found []finding) {
	var report services.RecoveryReport
	err := nodes.GetJSON(c.Context(), services.RecoveryPath, &report)
	if status, ok := errors.AsType[*client.StatusError](err); ok && status.Code == http.StatusNotFound {
		return nil // this node or the leader runs an earlier release
	}
	if err != nil {
		return []finding{{Check: "recovery", Verdict: warning, What: "not checked: " + err.Error()}}
	}
	for _, d := range report.Differences {
		f := finding{Check: "recovery", Verdict: warning, What: d.What, Do: "see " + d.ID + " in `muster recovery`"}
		switch d.Kind {
		case services.LostImage: // has its own check
			continue
		case services.Orphan:
			f.Check, f.Do = "volumes", d.Remedy
		case services.Conflict, services.MissingVolume, services.UnknownService:
			f.Verdict = trouble
		}
		found = append(found, f)
	}
	return found
}
