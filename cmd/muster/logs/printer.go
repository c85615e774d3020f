package logs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/apitypes"
	"muster/node/client"
)

const (
	concurrentReads  = 32
	readInterval     = 200 * time.Millisecond
	intervalPerQueue = 10 * time.Millisecond // lengthens readInterval if there are many instances
	maxListInterval  = 2 * time.Second       // slow lists burden the leader, so they are requested less often
)

// Source is a task whose output is printed.
type Source struct {
	Task, Agent string
	Sandbox     string // its path in the agent's files API
	Name        string // of its instance or node
	Sequence    string // sources with the same value are printed in order [Name]
	Prefix      string // of each line
	Note        string // printed before its output

	Both     bool  // print standard error too
	Done     bool  // the task writes no more output
	Replaced bool  // its lines count toward the tail of the next source
	Optional bool  // a failure to read it is only a warning
	Err      error // why its node cannot be queried, if that is already known
	// Kept selects the failures whose stored output replaces an unavailable sandbox [those of Task].
	Kept func(apitypes.TaskFailure) bool
}

// Printer copies the output of tasks to a command's output. It prints each byte only once.
type Printer struct {
	Options
	cmd    *cobra.Command
	nodes  *client.Client
	agents *resolve.AgentClients
	queues map[string]*queue // only the caller's goroutine uses the map

	slots     chan struct{} // holds a value for each read in progress
	shared    output.SharedOutput
	hasOutput atomic.Bool
	warned    sync.Map // the texts that Warn has printed

	mu      sync.Mutex
	skipped map[[2]string][]string // task IDs by name and cause; guarded by mu
}

// NewPrinter returns a Printer that has printed nothing.
func NewPrinter(c *cobra.Command, nodes *client.Client, o Options) *Printer {
	return &Printer{
		Options: o, cmd: c, nodes: nodes, agents: resolve.NewAgentClients(c, nodes), queues: map[string]*queue{},
		slots: make(chan struct{}, concurrentReads), skipped: map[[2]string][]string{},
	}
}

// HasOutput reports whether any source has written output, even if the options have excluded it.
func (p *Printer) HasOutput() bool { return p.hasOutput.Load() }

// Notef prints a message to standard error, between two lines of output.
func (p *Printer) Notef(format string, args ...any) {
	// If the output fails, the next line of a task reports that.
	_ = p.shared.Do(p.cmd.ErrOrStderr(), func() error {
		output.Notef(p.cmd, "muster: "+format, args...)
		return nil
	})
}

// Run prints the sources that list returns. With Follow, it repeats that until list reports that there will be no more
// output, or the user interrupts it. Of several sources with the same task, it uses the first. A source that cannot be
// read does not stop the others: see Failures.
func (p *Printer) Run(list func() (sources []Source, more bool, err error)) error {
	sources, more, err := list()
	if err != nil {
		return err
	}
	more = more && p.Follow
	if p.readAll(sources, p.Tail, !more); more {
		if sources, err = p.follow(sources, list); err == nil {
			p.readAll(sources, nil, true)
		}
	}
	if finishErr := p.shared.Finish(); err == nil {
		err = finishErr
	}
	if p.Follow && p.cmd.Context().Err() != nil { // Ctrl-C is the normal way to stop following
		return nil
	}
	return cmp.Or(err, context.Cause(p.cmd.Context()))
}

// Print prints the existing output of sources, and returns the result of Incomplete.
func (p *Printer) Print(sources ...Source) error {
	p.readAll(sources, p.Tail, true)
	return p.Incomplete()
}

// Failures returns why the latest read of a source has failed, by task ID.
func (p *Printer) Failures() map[string]error {
	failures := map[string]error{}
	for _, q := range p.queues {
		for task, r := range q.readers {
			if r.err != nil {
				failures[task] = r.err
			}
		}
	}
	return failures
}

// Incomplete returns an error that lists the failures and the other reasons for missing output, if there are any.
func (p *Printer) Incomplete(reasons ...string) error {
	for _, q := range p.queues {
		for _, r := range q.readers {
			if r.err != nil {
				reasons = append(reasons, fmt.Sprintf("%s: %v", r.Name, cli.DescribeError(r.err, p.nodes)))
			}
		}
	}
	if slices.Sort(reasons); len(reasons) == 0 {
		return nil
	}
	return fmt.Errorf("the output is incomplete: %s", output.JoinTruncated(slices.Compact(reasons), "; "))
}

// assign replaces the sources of all queues, and returns the queues in the order of their sources.
func (p *Printer) assign(sources []Source) (ordered []*queue) {
	next := map[*queue][]Source{}
	for _, s := range sources {
		name := cmp.Or(s.Sequence, s.Name)
		if p.Layout == Plain {
			name = ""
		}
		if p.queues[name] == nil {
			p.queues[name] = &queue{printer: p, readers: map[string]*reader{}}
		}
		q := p.queues[name]
		if next[q] = append(next[q], s); len(next[q]) == 1 {
			ordered = append(ordered, q)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.queues)) {
		q := p.queues[name]
		if q.sources.Store(new(next[q])); next[q] == nil {
			ordered = append(ordered, q)
		}
	}
	return ordered
}

func (p *Printer) readAll(sources []Source, tail *int, last bool) {
	var reads errgroup.Group
	if p.Layout != Interleaved {
		reads.SetLimit(1)
	}
	for _, q := range p.assign(sources) {
		reads.Go(func() error { q.read(tail, last); return nil })
	}
	_ = reads.Wait() // the errors are in the readers
	p.reportSkipped()
}

// follow returns the final sources. Each queue has a goroutine, so that neither an unresponsive node nor the lack of a
// leader delays the others.
func (p *Printer) follow(sources []Source, list func() ([]Source, bool, error)) ([]Source, error) {
	ctx, stop := context.WithCancel(p.cmd.Context())
	var readers sync.WaitGroup
	defer readers.Wait()
	defer stop()
	started, wait := map[*queue]bool{}, cli.Wait{}
	if p.Layout != Plain { // services have no end to wait for
		wait.MaxOutage = cli.Forever
	}
	update := func() {
		queues := p.assign(sources)
		for _, q := range queues {
			if !started[q] {
				started[q] = true
				readers.Go(func() { q.follow(ctx, max(readInterval, time.Duration(len(queues))*intervalPerQueue)) })
			}
		}
	}
	update()
	err := wait.Await(ctx, func() (bool, error) {
		began := time.Now()
		next, more, err := list()
		if err != nil {
			return false, err
		}
		sources, wait.Interval = next, min(max(readInterval, 20*time.Since(began)), maxListInterval)
		update()
		p.reportSkipped()
		return !more || p.isAfterUntil(began), nil
	})
	return sources, err
}

// queue holds sources that are printed one after another. Only one goroutine at a time reads it.
type queue struct {
	printer *Printer
	sources atomic.Pointer[[]Source]
	readers map[string]*reader // by task ID; one that is no longer listed keeps its position, because it may return
	open    []*reader          // those of the previous read
}

func (q *queue) follow(ctx context.Context, interval time.Duration) {
	wait := cli.Wait{Interval: interval}
	_ = wait.Await(ctx, func() (bool, error) { q.read(nil, false); return false, nil }) // it fails only if ctx is done
}

// read prints the new output of the queue, or only its tail. The last read also retries the sources that have failed.
func (q *queue) read(tail *int, last bool) {
	p := q.printer
	var open []*reader
	listed := map[string]bool{}
	for _, s := range *q.sources.Load() {
		if listed[s.Task] {
			continue
		}
		r := q.readers[s.Task]
		if listed[s.Task] = true; r == nil {
			r = p.newReader(s)
			q.readers[s.Task] = r
		}
		if r.Source, r.finished = s, r.finished && s.Done; !r.finished || last && r.err != nil {
			open = append(open, r)
		}
	}
	to := [2]io.Writer{p.cmd.OutOrStdout(), p.cmd.ErrOrStderr()}
	for _, r := range q.open {
		if !r.finished && !listed[r.Task] { // print the end of a task that has been replaced
			r.print(to, nil, true)
		}
	}
	q.open = open
	var tails [2]tailBuffer
	if tail != nil {
		tails = [2]tailBuffer{{limit: *tail, to: to[0]}, {limit: *tail, to: to[1]}}
		to = [2]io.Writer{&tails[0], &tails[1]}
	}
	for i, r := range open {
		r.print(to, tail, last || r.Done)
		continues := i < len(open)-1 && (p.Layout == Merged || r.Replaced) // a replica's tail spans its restarts
		if tail != nil && !continues {
			r.err = errors.Join(r.err, p.shared.Do(tails[0].to, tails[0].flush), p.shared.Do(tails[1].to, tails[1].flush))
		}
	}
}
