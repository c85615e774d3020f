package regress

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// Summary returns the verdict and its reason, to show progress. The table may follow only hours later.
func (r Result) Summary() string {
	if r.Err != nil {
		return fmt.Sprintf("%s: %v", r.Verdict, r.Err)
	}
	return fmt.Sprintf("%s: %.4g %s, earlier %.4g; relative cost %.2f to %.2f in %d pairs",
		r.Verdict, r.Current, r.Unit, r.Earlier, r.Low, r.High, r.Pairs)
}

// Report prints a table. It returns an error that names every row that is worse or was not compared.
func Report(w io.Writer, results []Result) error {
	table := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "NAME\tEARLIER\tCURRENT\tRELATIVE COST\tPAIRS\tVERDICT")
	var errs []error
	var inconclusive []string
	for _, r := range results {
		switch r.Verdict {
		case NotCompared:
			fmt.Fprintf(table, "%s\t-\t-\t-\t-\t%s\n", r.Name, r.Verdict)
			errs = append(errs, fmt.Errorf("%s was not compared: %w", r.Name, r.Err))
			continue
		case Worse:
			errs = append(errs, fmt.Errorf("%s is %.0f%% worse than in the earlier release", r.Name, 100*(r.Cost-1)))
		case Inconclusive:
			inconclusive = append(inconclusive, r.Name)
		}
		fmt.Fprintf(table, "%s\t%.4g %s\t%.4g %s\t%.2f (%.2f to %.2f)\t%d\t%s\n",
			r.Name, r.Earlier, r.Unit, r.Current, r.Unit, r.Cost, r.Low, r.High, r.Pairs, r.Verdict)
	}
	if inconclusive != nil { // deploy/release/check copies this line to its table
		fmt.Fprintln(table, "inconclusive:", strings.Join(inconclusive, ", "))
	}
	return errors.Join(append(errs, table.Flush())...)
}
