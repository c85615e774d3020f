package telemetry

import (
	"encoding/csv"
	"io"
	"strconv"
	"strings"
	"time"
)

// CSVHeader is the header row that WriteCSV writes. `muster simulate oversubscription` reads this format.
var CSVHeader = []string{"task", "node", "time", "cpu_used", "cpu_limit", "mem_used", "mem_limit"}

// WriteCSV writes one row per task and step, including the current step. Times are in seconds since the Unix epoch, and
// amounts are in CPUs and bytes.
//
// Revocable tasks are omitted because their allocation is capacity that other tasks left unused. Nested tasks are
// omitted because their parent's usage includes theirs. A slow writer does not block Observe.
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

// escapeCell prevents a spreadsheet from interpreting a name chosen by a framework as a formula.
func escapeCell(name string) string {
	if strings.ContainsAny(name[:min(1, len(name))], "=+-@\t\r") {
		return "'" + name
	}
	return name
}

func formatCPUs(v float64) string { return strconv.FormatFloat(v, 'g', 6, 64) }

func formatBytes(v float64) string { return strconv.FormatFloat(v, 'f', 0, 64) }
