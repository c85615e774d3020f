package telemetry

import (
	"encoding/csv"
	"io"
	"strconv"
	"strings"
	"time"
)

// CSVHeader is the header row that WriteCSV writes. `muster cluster simulate` reads this format.
var CSVHeader = []string{"task", "node", "time", "cpu_used", "cpu_limit", "mem_used", "mem_limit"}

// WriteCSV writes one row for each task and five-minute step, including the current step. Times are in seconds since
// the Unix epoch, and amounts are in CPUs and bytes. A slow writer does not block Observe.
//
// Revocable tasks are omitted, because they run on resources that are already allocated to other tasks. Nested tasks
// are omitted, because their usage is included in the usage of their parent.
func (h *History) WriteCSV(w io.Writer, node string) error {
	out := csv.NewWriter(w)
	if err := out.Write(CSVHeader); err != nil {
		return err
	}
	for r := range h.all() {
		if r.use.Revocable || r.use.Nested || r.use.CPUsLimit == 0 && r.use.MemLimit == 0 {
			continue
		}
		line := []string{escapeCell(r.use.Task + "/" + r.id), node, "", "", formatCPUs(r.use.CPUsLimit), "", formatBytes(r.use.MemLimit)}
		for i, s := range append(r.day, r.now) {
			if !s.Seen {
				continue
			}
			at := r.last.Add(time.Duration(i-len(r.day)+1) * StepLen)
			line[2], line[3], line[5] = strconv.FormatInt(at.Unix(), 10), formatCPUs(float64(s.CPUs)), formatBytes(float64(s.Mem))
			if err := out.Write(line); err != nil {
				return err
			}
		}
	}
	out.Flush()
	return out.Error()
}

// escapeCell escapes a CSV cell so that a spreadsheet does not interpret it as a formula. The cells contain names that
// frameworks have chosen.
func escapeCell(name string) string {
	if strings.ContainsAny(name[:min(1, len(name))], "=+-@\t\r") {
		return "'" + name
	}
	return name
}

func formatCPUs(v float64) string { return strconv.FormatFloat(v, 'g', 6, 64) }

func formatBytes(v float64) string { return strconv.FormatFloat(v, 'f', 0, 64) }
