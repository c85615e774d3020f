package far

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"muster/deploy/testbed"
)

// scales are the usual size of the cluster's content and of the inputs, and the large one.
var scales = [2]int{1, 10}

// Survey measures every command and page that reads or transfers.
type Survey struct {
	Muster     string         // absolute path of the binary
	Repository string         // muster's source tree
	Only       *regexp.Regexp // selects commands and pages
	Requests   io.Writer      // receives the requests of each
}

// finding is the cost of a command or page at both scales.
type finding struct {
	name  string
	costs [2]cost
	err   error
}

// Run prints a table, with the most round trips first. It fails if the CLI has a command that commands.go lacks.
func (s Survey) Run(ctx context.Context, out io.Writer) error {
	unlisted, err := unlistedCommands(s.Repository)
	if err != nil {
		return err
	}
	pages, err := listPages(s.Repository)
	if err != nil {
		return err
	}
	isSkipped := func(name string) bool { return !s.Only.MatchString(name) }
	commands := slices.DeleteFunc(slices.Clone(surveyed), isSkipped)
	pages = slices.DeleteFunc(pages, isSkipped)

	var findings []finding
	for _, name := range slices.Concat(commands, pages) {
		findings = append(findings, finding{name: name})
	}
	err = withLaptop(ctx, testbed.Config{Muster: s.Muster}, RoundTrip, func(l *laptop) error {
		if err := l.addSubjects(ctx); err != nil {
			return err
		}
		for i := range scales {
			if err := s.measureAtScale(ctx, l, i, findings, pages); err != nil {
				return err
			}
		}
		return nil
	})

	if len(findings) > 0 && len(findings[0].costs[0].Requests) > 0 { // also after an error
		printFindings(out, findings)
	}
	if err == nil && len(unlisted) > 0 {
		err = fmt.Errorf("add these commands to deploy/bench/far/commands.go: %s", strings.Join(unlisted, ", "))
	}
	return err
}

// measureAtScale grows the cluster to scales[i], and fills in the findings, of which the pages are the last.
func (s Survey) measureAtScale(ctx context.Context, l *laptop, i int, findings []finding, pages []string) error {
	if err := l.addObjects(ctx, scales[i]); err != nil {
		return err
	}
	if err := l.addInputs(ctx, scales[i]); err != nil {
		return err
	}
	record := func(f *finding, c cost) {
		f.costs[i] = c
		fmt.Fprintf(s.Requests, "%s, at scale %d\n\t%s\n", f.name, scales[i], strings.Join(c.Requests, "\n\t"))
	}

	commands := len(findings) - len(pages)
	for n := range commands {
		f := &findings[n]
		limited, cancel := context.WithTimeout(ctx, 2*testbed.Timeout)
		c, err := l.measure(limited, strings.Fields(l.expand(f.name, scales[i]))...)
		cancel()
		f.err = cmp.Or(f.err, err)
		record(f, c)
	}
	if len(pages) == 0 {
		return nil
	}

	costs, err := l.measurePages(ctx, pages, func(page string) string { return l.expand(page, scales[i]) })
	for n, c := range costs {
		record(&findings[commands+n], c)
	}
	return err
}

// expand replaces the variables in a command or page.
func (l *laptop) expand(text string, scale int) string {
	return strings.NewReplacer("$NODE", l.leader.Name, "$N", strconv.Itoa(scale), "$DATA", l.dataDir).Replace(text)
}

func printFindings(out io.Writer, findings []finding) {
	slices.SortStableFunc(findings, func(a, b finding) int { return b.costs[1].RoundTrips - a.costs[1].RoundTrips })
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "USUAL / TENFOLD\tROUND TRIPS\tREQUESTS\tKB\tCLIENT CPU MS\tDAEMONS CPU MS\tMS")
	for _, f := range findings {
		usual, large := f.costs[0], f.costs[1]
		times := func(a, b time.Duration) string { return fmt.Sprintf("%d / %d", a.Milliseconds(), b.Milliseconds()) }
		fmt.Fprintf(table, "%s\t%d / %d\t%d / %d\t%d / %d\t%s\t%s\t%s\n", f.name,
			usual.RoundTrips, large.RoundTrips, len(usual.Requests), len(large.Requests),
			usual.Bytes()/1000, large.Bytes()/1000,
			times(usual.clientCPU, large.clientCPU), times(usual.nodesCPU, large.nodesCPU),
			times(usual.elapsed, large.elapsed))
	}
	_ = table.Flush() // there is nowhere else to report it

	for _, f := range findings {
		if f.err != nil { // some commands report the cluster's problems with their exit status
			fmt.Fprintf(out, "\n%.300s\n", f.err)
		}
	}
}
