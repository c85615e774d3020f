package fleet

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

// system is the software under test: muster or Nomad.
type system interface {
	// join creates the cluster and starts all daemons.
	join(ctx context.Context, r *Result) error
	// command returns the command of a node's daemon.
	command(n *node) *exec.Cmd
	// status returns the leader's view of the cluster.
	status(ctx context.Context) (status, error)
	// beforeRestart is called when all daemons are about to be killed.
	beforeRestart(ctx context.Context) error
}

// status is the leader's view of the cluster.
type status struct {
	leader   *node
	voters   []*node
	standbys []*node // non-voters that replicate the Raft log
	term     uint64
	agents   int // number of active agents that are registered with this leader
	tasks    int // running
}

func (s status) String() string {
	return fmt.Sprintf("leader %s, term %d, %d voters, %d agents, %d tasks",
		s.leader.name, s.term, len(s.voters), s.agents, s.tasks)
}

// scenario is a running cluster.
type scenario struct {
	request
	system
	nodes   []*node
	tasks   int // expected number of tasks
	started time.Time
}

// errTimeout means that the cluster did not converge in time. It is reported as a benchmark result, not as a failure of
// the benchmark.
var errTimeout = errors.New("timed out")

func runScenario(ctx context.Context, req request) (results []Result, err error) {
	s := &scenario{request: req, started: time.Now()}
	s.system = &muster{scenario: s}
	if req.Nomad {
		s.system = &nomad{scenario: s}
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	if err := s.createNodes(); err != nil {
		return nil, err
	}
	for _, phase := range s.plan() {
		s.progress("phase %s", phase)
		r := Result{Phase: phase}
		err := s.runPhase(ctx, &r)
		if r.TimedOut = errors.Is(err, errTimeout); r.TimedOut {
			r.note("%v", err)
			return append(results, r), nil
		}
		if err != nil {
			return results, fmt.Errorf("phase %s: %w", phase, err)
		}
		s.progress("result\n%v", r)
		results = append(results, r)
	}
	return results, nil
}

// plan returns the phases to run, which are the requested phases and their prerequisites.
func (c Config) plan() []Phase {
	plan, deployed := []Phase{Join}, c.Nomad
	for _, p := range c.Phases {
		if p != Idle && !deployed {
			plan, deployed = append(plan, Service), true
		}
		if p != Service {
			plan = append(plan, p)
		}
	}
	return plan
}

func (s *scenario) runPhase(ctx context.Context, r *Result) error {
	return map[Phase]func(context.Context, *Result) error{
		Join: s.joinAll, Idle: s.measureIdle, Service: s.deployService, IdleTask: s.measureIdle,
		Leader: s.killLeaders, Restart: s.restartAll, Starve: s.starve, Dead: s.failWorkers,
	}[r.Phase](ctx, r)
}

func (s *scenario) createNodes() error {
	if err := disableIPv6(); err != nil {
		return err
	}
	if err := hosts.Bridge(bridge, ""); err != nil {
		return err
	}
	for i := range s.Nodes {
		n, err := newNode(s.Dir, i)
		if err != nil {
			return err
		}
		s.nodes = append(s.nodes, n)
	}
	return nil
}

// stop kills the daemons and all other processes on the nodes, and removes their cgroups. Mounts disappear with the
// mount namespace.
func (s *scenario) stop() (err error) {
	s.progress("cleaning up")
	kill(s.nodes...)
	for _, n := range s.nodes {
		err = errors.Join(err, n.host.Kill(""), n.host.Release())
	}
	return errors.Join(err, killCgroups(s.Cgroup), removeCgroups(s.Cgroup))
}

func (s *scenario) progress(format string, args ...any) {
	if s.Progress {
		fmt.Fprintf(os.Stderr, "%s %6.1fs %s\n", time.Now().Format(time.TimeOnly), time.Since(s.started).Seconds(),
			fmt.Sprintf(format, args...))
	}
}

// complete reports whether the cluster has all its voters, agents and tasks.
func (s *scenario) complete(st status) bool {
	return len(st.voters) == voters && st.agents == len(s.nodes) && st.tasks == s.tasks
}

// await polls the leader's status until done returns true, and returns the last status. It returns errTimeout if the
// timeout, counted from begin, expires first.
func (s *scenario) await(ctx context.Context, begin time.Time, done func(status) bool) (st status, err error) {
	err = s.poll(ctx, begin, func() (bool, string) {
		current, err := s.status(ctx)
		if err != nil {
			return false, err.Error()
		}
		st = current
		return done(st), st.String()
	})
	return st, err
}

// poll calls check until it returns true. check also describes the current state, for progress and error messages.
func (s *scenario) poll(ctx context.Context, begin time.Time, check func() (done bool, state string)) error {
	const minPause, maxPause, printInterval = 50 * time.Millisecond, time.Second, 2 * time.Second
	var printed time.Time
	var printedState string
	for {
		done, state := check()
		if done || state != printedState && time.Since(printed) >= printInterval {
			s.progress("%s", state)
			printed, printedState = time.Now(), state
		}
		if done {
			return nil
		}
		if time.Since(begin) > s.Timeout && ctx.Err() == nil {
			return fmt.Errorf("%w after %v: %s", errTimeout, s.Timeout, state)
		}
		// Polling takes CPU time from the cluster, so pause for 2% of the elapsed time between polls.
		if err := testbed.Pause(ctx, min(max(minPause, time.Since(begin)/50), maxPause)); err != nil {
			return err
		}
	}
}
