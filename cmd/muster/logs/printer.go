package logs

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
)

// Source is a task whose output is printed.
type Source struct {
	Task, Agent string
	Sandbox     string // its path in the agent's files API
	Name        string // of its instance or node
	Sequence    string // if set, even the layout Interleaved prints the sources in order
	Prefix      string // of each line
	Note        string // printed before its output

	Both     bool  // print standard error too
	Done     bool  // the task writes no more output
	Replaced bool  // its lines count toward the tail of the next source with the same Sequence, or else Name
	Optional bool  // a failure to read it is only a warning
	Offline  bool  // the caller has already warned that its node is offline
	Err      error // why its node cannot be queried, if that is already known
	// Kept selects the failures whose stored output replaces an unavailable sandbox [those of Task].
	Kept func(apitypes.TaskFailure) bool
}

// Printer copies the output of tasks to a command's output. It prints each byte only once. Only Notef and Warn are safe
// for concurrent use.
type Printer struct {
	Options
	// TaskPrefixes holds the beginnings of the IDs of all tasks that Run may list.
	TaskPrefixes []string

	cmd    *cobra.Command
	nodes  *client.Client
	shared output.SharedOutput
	warned sync.Map // the texts that Warn has printed

	readers map[string]*reader // by task ID; one that is no longer listed keeps its position, because it may return
	open    []*reader          // those of the latest listing that had more to read, in order
	more    bool               // further listings follow
	tail    *tailBuffer        // nil unless the existing output is still being collected

	hasListing bool
	hasOutput  bool
	skipped    map[[2]string][]string        // task IDs by name and cause
	failures   func() []apitypes.TaskFailure // requests the list once for each stream
}

// NewPrinter returns a Printer that has printed nothing.
func NewPrinter(c *cobra.Command, nodes *client.Client, o Options) *Printer {
	return &Printer{Options: o, cmd: c, nodes: nodes, readers: map[string]*reader{}, skipped: map[[2]string][]string{}}
}

// HasOutput reports whether any source has written output, even if the options have excluded it.
func (p *Printer) HasOutput() bool { return p.hasOutput }

// Notef prints a message to standard error, between two lines of output.
func (p *Printer) Notef(format string, args ...any) {
	// If the output fails, the next line of a task reports that.
	_ = p.shared.Do(p.cmd.ErrOrStderr(), func() error {
		output.Notef(p.cmd, "muster: "+format, args...)
		return nil
	})
}

// listing is a result of a ListFunc.
type listing struct {
	sources []Source
	more    bool
	err     error
}

// ListFunc returns the current sources, and whether there may be more output in the future.
type ListFunc func() (sources []Source, more bool, err error)

// Run prints the sources that list returns. With Follow, it calls list again from another goroutine whenever one of
// the TaskPrefixes' tasks changes, until there will be no more output or the user interrupts it. Of several sources
// with the same task, it uses the first. A source that cannot be read does not stop the others: see Failures.
func (p *Printer) Run(list ListFunc) error {
	sources, more, err := list()
	if err != nil {
		return err
	}
	first := listing{sources: sources, more: more && p.Follow}

	ctx, stop := context.WithCancel(p.cmd.Context())
	var lister sync.WaitGroup
	defer lister.Wait()
	defer stop()
	updates := make(latestListing, 1)
	if first.more {
		lister.Go(func() { p.relist(ctx, list, first, updates) })
	}

	err = p.print(first, updates)
	if p.Follow && p.cmd.Context().Err() != nil { // Ctrl-C is the normal way to stop following
		return nil
	}
	return err
}

// Print prints the existing output of sources. As for Run, the failure of a source is no error.
func (p *Printer) Print(sources ...Source) error { return p.print(listing{sources: sources}, nil) }

// Failures returns why the latest read of a source has failed, by task ID.
func (p *Printer) Failures() map[string]error {
	failures := map[string]error{}
	for task, r := range p.readers {
		if err := r.failure(); err != nil {
			failures[task] = err
		}
	}
	return failures
}

// Incomplete returns an error that lists the failures and the other reasons for missing output, if there are any.
func (p *Printer) Incomplete(reasons ...string) error {
	for task, err := range p.Failures() {
		reasons = append(reasons, fmt.Sprintf("%s: %v", p.readers[task].Name, cli.DescribeError(err, p.nodes)))
	}
	if slices.Sort(reasons); len(reasons) == 0 {
		return nil
	}
	return fmt.Errorf("the output is incomplete: %s", output.JoinTruncated(slices.Compact(reasons), "; "))
}

// apply makes a listing the current one. It reports whether the stream must be requested again.
func (p *Printer) apply(l listing) (changed bool) {
	before := p.describeUnfinished()
	isFirst := !p.hasListing
	p.hasListing = true

	listed := map[string]bool{}
	var open []*reader
	for _, s := range l.sources {
		if listed[s.Task] {
			continue
		}
		listed[s.Task] = true
		r := p.readers[s.Task]
		if r == nil {
			r = p.newReader(s, isFirst)
			p.readers[s.Task] = r
		}

		if s.Agent == "" && s.Err == nil {
			s.Err = errNoAgent
		}
		r.Source = s
		if !s.Done || (!l.more && r.failure() != nil) { // the last listing retries the sources that have failed
			r.finished = false
		}
		if !r.finished {
			open = append(open, r)
		}
	}

	// Print the end of the tasks that have been replaced.
	replaced := slices.DeleteFunc(p.open, func(r *reader) bool { return r.finished || listed[r.Task] })
	for _, r := range replaced {
		r.Done = true
	}
	p.open = append(replaced, open...)

	changed = p.more != l.more || !slices.Equal(before, p.describeUnfinished())
	p.more = l.more
	return changed
}

// describeUnfinished returns what a request would say about each task.
func (p *Printer) describeUnfinished() (all []string) {
	for _, r := range p.open {
		if !r.finished {
			all = append(all, fmt.Sprintln(r.Agent, r.Sandbox, r.Done, r.Err == nil))
		}
	}
	return all
}

// skip records why the output of an optional source is unavailable, for reportSkipped.
func (p *Printer) skip(s Source, err error) {
	key := [2]string{s.Name, fmt.Sprint(cli.DescribeError(err, p.nodes))}
	p.skipped[key] = append(p.skipped[key], s.Task)
}

// reportSkipped prints one warning for all tasks with the same name and cause, because there can be hundreds.
func (p *Printer) reportSkipped() {
	compare := func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }
	for _, key := range slices.SortedFunc(maps.Keys(p.skipped), compare) {
		tasks := p.skipped[key]
		which := "task " + tasks[len(tasks)-1]
		if len(tasks) > 1 {
			which += " and " + output.Count(len(tasks)-1, "earlier task")
		}
		p.Notef("warning: %s: no output is available for %s: %s", key[0], which, key[1])
	}
	clear(p.skipped)
}
