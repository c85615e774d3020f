package findings

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
)

// Verdict is how serious a finding is.
type Verdict string

// The verdicts of findings.
const (
	OK      Verdict = "ok"
	Warning Verdict = "warning" // works, but is degraded
	Failed  Verdict = "trouble" // does not work
)

// Finding is the result of one check.
type Finding struct {
	Check   string  `json:"check"`
	Verdict Verdict `json:"verdict"`
	What    string  `json:"what"`
	Do      string  `json:"do,omitempty"` // suggested fix
}

// labels maps the JSON values of check names and verdicts to more readable text for the table.
var labels = map[string]string{
	"rights": "privileges", "secrecy": "encryption", "announce": "zookeeper", string(Failed): "failed",
}

func label(value string) string { return cmp.Or(labels[value], value) }

// Print prints findings as a table.
func Print(out *output.Printer, found []Finding) {
	var rows [][]string
	for _, f := range found {
		rows = append(rows, []string{label(f.Check), label(string(f.Verdict)), f.What})
		if f.Do != "" {
			rows = append(rows, []string{"", "→", f.Do})
		}
	}
	out.Table([]string{"CHECK", "STATUS", "FINDING"}, rows)
}

// Report prints findings in the command's format, and returns an error if a check has failed.
func Report(c *cobra.Command, found []Finding) error {
	failed := 0
	for _, f := range found {
		if f.Verdict == Failed {
			failed++
		}
	}
	if err := output.Show(c, found, func(out *output.Printer) { Print(out, found) }); err != nil || failed == 0 {
		return err
	}
	return fmt.Errorf("%s failed", output.Count(failed, "check"))
}
