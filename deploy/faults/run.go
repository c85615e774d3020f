package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/deploy/faults/history"
	"muster/deploy/faults/schedule"
	"muster/deploy/faults/workload"
	"muster/deploy/faults/world"
	"muster/deploy/testbed"
	"muster/node/client"
)

const (
	disk         = 96                     // disk size per node, in MB
	watch        = 500 * time.Millisecond // interval between checks for exited daemons
	killInterval = time.Second            // interval at which frameworks kill tasks
	silence      = 35 * time.Second       // event stream timeout, equal to two heartbeat intervals
	operators    = 2
	settle       = 3 * time.Minute // time allowed for recovery after the faults
)

// daemonArgs shortens the daemons' timeouts, so that they expire while a fault is still active. This way, a run also
// covers marking agents unreachable and resuming quota enforcement.
var daemonArgs = []string{
	"--agent-ping-timeout", "2s", "--max-agent-ping-timeouts", "4", "--agent-reregister-timeout", "1m",
	"--allocator-recovery-timeout", "10s", "--gc-delay", "1m",
}

// trial holds the state of one fault injection run.
type trial struct {
	options
	out        io.Writer
	log        *history.Log
	world      *world.World
	frameworks []*workload.Framework
	operators  []*workload.Operator
	builtin    *workload.Builtin // nil with --builtin=false
	requests   sync.WaitGroup    // waits for builtin.Run
}

// run creates the cluster, runs the workload and the faults, and checks the history.
func run(ctx context.Context, o options, out io.Writer) (err error) {
	if o.dir == "" {
		o.dir, err = os.MkdirTemp("", "muster-faults-")
	} else {
		err = os.Mkdir(o.dir, 0o755)
	}
	if err != nil {
		return err
	}
	defer func() {
		if err == nil && !o.keep || errors.Is(err, context.Canceled) {
			err = errors.Join(err, os.RemoveAll(o.dir))
			return
		}
		fmt.Fprintf(out, "seed %d: state and logs are in %s\n", o.seed, o.dir)
	}()
	file, err := os.Create(filepath.Join(o.dir, "history.jsonl"))
	if err != nil {
		return err
	}
	defer file.Close()
	t := &trial{options: o, out: out}
	if t.world, err = world.New(ctx, world.Config{Muster: o.muster, UpgradeBinary: o.other, Dir: o.dir, Nodes: o.nodes, HighLatency: o.far, Bandwidth: o.line, Disk: disk, Args: daemonArgs, Seed: o.seed}); err != nil {
		return err
	}
	t.log = history.NewLog(file)
	err = errors.Join(t.play(ctx), t.world.Close())
	if err != nil {
		return err
	}
	records, err := t.log.Records()
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "running with seed %d on %d nodes, injecting faults for %v\n", o.seed, o.nodes, o.duration)
	fmt.Fprintf(out, "changes to machines: %d\n", t.world.MachineChanges())
	return verdict(out, records)
}

// play runs the workload during the faults and then waits for the cluster to recover.
func (t *trial) play(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	users, ctx := errgroup.WithContext(ctx)
	writing, stopWriting := context.WithCancel(ctx)
	defer t.requests.Wait()
	defer stopWriting()
	if err := t.startWorkloads(ctx, writing, users); err != nil {
		return err
	}
	err := t.breakThings(ctx)
	if err == nil {
		err = t.healAll(ctx, stopWriting)
	}
	stop()
	if failed := users.Wait(); failed != nil {
		return failed // this error is the root cause of any cancellation
	}
	return err
}

// startWorkloads starts the workloads and observers.
func (t *trial) startWorkloads(ctx, writing context.Context, users *errgroup.Group) error {
	last := &atomic.Int64{}
	for i := range t.options.frameworks {
		nodes, err := t.world.Clients(client.Config{Silence: silence})
		if err != nil {
			return err
		}
		nodes = slices.Concat(nodes[i%len(nodes):], nodes[:i%len(nodes)])
		f := &workload.Framework{Name: fmt.Sprintf("f%d", i), MarkerDir: t.world.MarkerDir, Log: t.log, Seed: t.seed + uint64(i), Nodes: nodes}
		t.frameworks = append(t.frameworks, f)
		users.Go(func() error { return f.Run(ctx) })
	}
	for i := range operators {
		nodes, err := t.world.Clients(client.Config{})
		if err != nil {
			return err
		}
		o := &workload.Operator{Log: t.log, Seed: t.seed + uint64(i), Nodes: nodes, Last: last}
		t.operators = append(t.operators, o)
		users.Go(func() error { return o.Run(writing) })
	}
	nodes, err := t.world.Clients(client.Config{})
	if err != nil {
		return err
	}
	for i, c := range nodes {
		o := &workload.Observer{Log: t.log, Node: i, At: c, RestartCount: func() int { return t.world.RestartCount(i) }, Names: t.world.Names()}
		users.Go(func() error { return o.Run(ctx) })
	}
	users.Go(func() error { return t.maintain(ctx) })
	if !t.options.builtin {
		return nil
	}
	journal, err := workload.NewJournal(filepath.Join(t.world.MarkerDir, "builtin"))
	if err != nil {
		return err
	}
	t.builtin = &workload.Builtin{Journal: journal, Log: t.log, Seed: t.seed, Nodes: nodes}
	t.requests.Go(func() { t.builtin.Run(writing) })
	return nil
}

// maintain periodically restarts exited daemons and kills long-running tasks.
func (t *trial) maintain(ctx context.Context) error {
	look, kill := time.NewTicker(watch), time.NewTicker(killInterval)
	defer look.Stop()
	defer kill.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-look.C:
			dead, err := t.world.TakeExited()
			for _, d := range dead {
				t.log.Add(history.Record{Died: &d})
			}
			if err != nil {
				return err
			}
		case <-kill.C:
			for _, f := range t.frameworks {
				f.Maintain(ctx)
			}
		}
	}
}

// breakThings injects the scheduled faults.
func (t *trial) breakThings(ctx context.Context) error {
	begin := time.Now()
	for _, s := range schedule.Steps(schedule.New(t.seed, schedule.Config{Nodes: t.nodes, Duration: t.duration, Kinds: t.kinds})) {
		if err := testbed.Pause(ctx, time.Until(begin.Add(s.At))); err != nil {
			return err
		}
		f := &history.Fault{Kind: string(s.Event.Kind), Nodes: s.Event.Nodes, Over: s.EndsFault}
		if s.Event.Kind == schedule.Upgrade {
			f.Nodes = []int{s.Node}
		}
		f.Trip = t.world.MinRoundTrip(f.Nodes)
		err := t.do(ctx, s, f)
		if err != nil {
			f.Err = err.Error()
		}
		t.log.Add(history.Record{Fault: f})
		if err != nil {
			return fmt.Errorf("%v: %w", s.Event, err)
		}
		if s.Event.Kind == schedule.Restore {
			// Postpone the remaining steps by the time that this step has taken.
			begin = begin.Add(time.Since(begin.Add(s.At)))
		}
	}
	return testbed.Pause(ctx, time.Until(begin.Add(t.duration)))
}

// do starts or ends a fault.
func (t *trial) do(ctx context.Context, s schedule.Step, f *history.Fault) error {
	if s.Event.Kind == schedule.Restore && s.EndsFault {
		r, err := t.world.Restore(ctx)
		f.Restored = &history.Restored{From: t.log.Elapsed(r.From), To: t.log.Elapsed(r.To), Back: t.log.Elapsed(r.Back)}
		return err
	}
	err := t.world.Do(s)
	if s.Event.Kind == schedule.Restore {
		for _, w := range t.frameworks {
			w.ReconcileAll()
		}
		if t.builtin != nil {
			err = errors.Join(err, t.builtin.Journal.MachinesLost())
		}
	}
	return err
}

// healAll ends all faults, and waits for the cluster to settle and all tasks to terminate.
func (t *trial) healAll(ctx context.Context, stopWriting func()) error {
	if err := t.world.Heal(); err != nil {
		return err
	}
	end := time.Now().Add(settle)
	_, err := t.world.WaitUntilStable(ctx)
	for err != nil && ctx.Err() == nil && time.Now().Before(end) {
		_, err = t.world.WaitUntilStable(ctx)
	}
	if err != nil {
		t.stuck("the cluster did not settle: " + err.Error())
	}
	stopWriting()
	if err := testbed.Pause(ctx, workload.CallTimeout); err != nil { // let the last write complete
		return err
	}
	t.operators[0].ReadAll(ctx)
	if err := t.finishBuiltin(ctx); err != nil {
		return err
	}
	t.awaitTasksDone(ctx)
	if err := ctx.Err(); err != nil {
		return err
	}
	return t.countRuns()
}

// finishBuiltin waits for the services and jobs to converge, deletes them, and records their journal.
func (t *trial) finishBuiltin(ctx context.Context) error {
	if t.builtin == nil {
		return nil
	}
	t.requests.Wait()
	if err := t.builtin.Journal.EndCrashes(); err != nil {
		return err
	}
	var succeeded []history.WorkloadEvent
	t.await(ctx, "services and jobs did not converge", func() (err error) {
		succeeded, err = t.builtin.Converged(ctx)
		return err
	})
	t.await(ctx, "services and jobs were not deleted", func() error { return t.builtin.Delete(ctx) })
	notes, err := t.builtin.Journal.Read()
	for _, n := range slices.Concat(notes, succeeded) {
		t.log.Add(history.Record{Note: &n})
	}
	return err
}

// await calls try repeatedly until it succeeds. On timeout, it records the last error in the history.
func (t *trial) await(ctx context.Context, failure string, try func() error) {
	err := try()
	for end := time.Now().Add(settle); err != nil && time.Now().Before(end) && testbed.Pause(ctx, watch) == nil; {
		err = try()
	}
	if err != nil {
		t.stuck(failure + ": " + err.Error())
	}
}

func (t *trial) stuck(what string) { t.log.Add(history.Record{Stuck: &history.Stuck{What: what}}) }

// awaitTasksDone tells the frameworks to finish and waits until no container is left.
func (t *trial) awaitTasksDone(ctx context.Context) {
	var left []string
	for end := time.Now().Add(settle); ; {
		left = nil
		for _, f := range t.frameworks {
			left = append(left, f.Finish()...)
		}
		for _, d := range t.world.Machines {
			containers, _ := filepath.Glob(filepath.Join(d.Dir, "containers", "[^.]*")) // the pattern is valid
			left = append(left, containers...)
		}
		if len(left) == 0 || time.Now().After(end) || testbed.Pause(ctx, watch) != nil {
			break
		}
	}
	if len(left) > 0 {
		t.stuck("not ended: " + strings.Join(left, " "))
	}
}

// countRuns records how many times each task ran.
func (t *trial) countRuns() error {
	files, err := os.ReadDir(t.world.MarkerDir)
	if err != nil {
		return err
	}
	for _, f := range files {
		if f.IsDir() { // skip the directory that holds the journal of services and jobs
			continue
		}
		text, err := os.ReadFile(filepath.Join(t.world.MarkerDir, f.Name()))
		if err != nil {
			return err
		}
		t.log.Add(history.Record{Run: &history.Run{Task: f.Name(), Times: strings.Count(string(text), "ran\n")}})
	}
	return nil
}
