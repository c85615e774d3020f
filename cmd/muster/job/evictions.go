package job

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"muster/node/client"
	"muster/node/frameworks/savings"
	"muster/telemetry/workload"
)

// addEvictions reads a revocable job's evictions from the usage history. A failure is only a warning, because the rest
// of the job can still be shown.
func (j *job) addEvictions(c *cobra.Command, nodes *client.Client) {
	if !j.Run.Revocable {
		return
	}
	var report savings.Report
	if err := nodes.GetJSON(c.Context(), savings.Path, &report); err != nil {
		c.PrintErrf("warning: failed to read the job's evictions: %q\n", err)
	}
	for _, w := range report.Workloads {
		if w.ID == j.ID {
			j.Evictions = w.Evictions
		}
	}
}

func describeEvictions(e savings.Evictions) string {
	if e.Count == 0 {
		return ""
	}
	lost := time.Duration(e.LostCPUHours * float64(time.Hour)).Round(100 * time.Millisecond)
	return fmt.Sprintf("%d in the last %d days, which lost up to %s of CPU time", e.Count, workload.RetainedDays, lost)
}
