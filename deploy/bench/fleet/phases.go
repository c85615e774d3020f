package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"muster/deploy/testbed"
)

// restBeforeFault is the pause before each fault, which lets the cluster recover from the previous one.
const restBeforeFault = 5 * time.Second

// joinAll measures the time from creating the cluster until all nodes have joined and registered.
func (s *scenario) joinAll(ctx context.Context, r *Result) error {
	begin := time.Now()
	limited, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	err := s.join(limited, r)
	switch {
	case err == nil:
		_, err = s.await(ctx, begin, s.complete)
	case ctx.Err() == nil && limited.Err() != nil:
		err = fmt.Errorf("%w after %v: %w", errTimeout, s.Timeout, err)
	}
	r.add(Seconds, time.Since(begin).Seconds())
	return errors.Join(err, s.noteCPU(r, nil))
}

// deployService measures the time until a sleeping task runs on every node.
func (s *scenario) deployService(ctx context.Context, r *Result) error {
	st, err := s.await(ctx, time.Now(), s.complete)
	if err != nil {
		return err
	}
	before, err := s.cpuTimes()
	if err != nil {
		return err
	}
	begin := time.Now()
	app := fmt.Sprintf(`{"id": "/sleep", "cmd": "exec sleep 1000000", "instances": %d, "cpus": 0.1, "mem": 32,
		"constraints": [["hostname", "UNIQUE"]]}`, len(s.nodes))
	err = st.leader.request(ctx, http.MethodPost, musterAPI+"/v2/apps", strings.NewReader(app), &struct{}{})
	if err != nil {
		return err
	}
	s.tasks = len(s.nodes)
	_, err = s.await(ctx, begin, s.complete)
	r.add(Seconds, time.Since(begin).Seconds())
	return errors.Join(err, s.noteCPU(r, before))
}

// killLeaders measures the time from killing the leader until all other agents are registered with its successor.
func (s *scenario) killLeaders(ctx context.Context, r *Result) error {
	const runs = 3
	for range runs {
		if err := testbed.Pause(ctx, restBeforeFault); err != nil {
			return err
		}
		old, err := s.await(ctx, time.Now(), s.complete)
		if err != nil {
			return err
		}
		s.progress("killing %s", old.leader.name)
		begin := time.Now()
		kill(old.leader)
		next, err := s.await(ctx, begin, func(st status) bool { return st.agents >= len(s.nodes)-1 })
		r.add(Seconds, time.Since(begin).Seconds())
		if err != nil {
			return err
		}
		r.add("terms", float64(next.term-old.term))
		if err := old.leader.start(s.command(old.leader)); err != nil {
			return err
		}
	}
	_, err := s.await(ctx, time.Now(), s.complete)
	return err
}

// restartAll restarts the whole cluster several times, because the restart time varies a lot. A large cluster is
// restarted only once.
func (s *scenario) restartAll(ctx context.Context, r *Result) error {
	const large = 100
	runs := 3
	if len(s.nodes) > large {
		runs = 1
	}
	for range runs {
		if err := testbed.Pause(ctx, restBeforeFault); err != nil {
			return err
		}
		if err := s.restartOnce(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// restartOnce kills all daemons and starts them together. It measures the time until all voters, agents and tasks are
// back.
func (s *scenario) restartOnce(ctx context.Context, r *Result) error {
	old, err := s.await(ctx, time.Now(), s.complete)
	if err != nil {
		return err
	}
	tasks, err := s.taskPIDs(ctx)
	if err != nil {
		return err
	}
	if err := s.beforeRestart(ctx); err != nil {
		return err
	}
	kill(s.nodes...)
	if err := s.startAll(); err != nil {
		return err
	}
	begin := time.Now()
	st, err := s.await(ctx, begin, s.complete)
	r.add(Seconds, time.Since(begin).Seconds())
	if err == nil && !s.Nomad {
		r.add("terms", float64(st.term-old.term))
	}
	s.countKilled(r, tasks)
	return errors.Join(err, s.noteCPU(r, nil))
}

// startAll starts all daemons at the same moment, just before it returns. To achieve this, each daemon is launched by a
// shell that waits until a pipe is closed. Otherwise the first daemons would take CPU time from this process, and the
// last daemons would start much later.
func (s *scenario) startAll() error {
	gate, release, err := os.Pipe()
	if err != nil {
		return err
	}
	defer gate.Close()
	defer release.Close()
	for _, n := range s.nodes {
		daemon := s.command(n)
		cmd := exec.Command("sh", append([]string{"-c", `read -r line; exec "$@"`, "sh"}, daemon.Args...)...)
		cmd.Env, cmd.Stdin = daemon.Env, gate
		if err := n.start(cmd); err != nil {
			return err
		}
	}
	return nil
}

const (
	starveFor   = 60 * time.Second
	starveShare = 0.0002           // fraction of a core per node; a tenth of the CPU goal for an idle worker
	stableFor   = 20 * time.Second // longer than an agent's heartbeat interval, so that late timeouts are seen
)

// starve throttles the CPU of all daemons and then lifts the limit. It measures the time until the cluster has
// recovered: all voters, agents and tasks are back, and they stay up without another election.
func (s *scenario) starve(ctx context.Context, r *Result) error {
	old, err := s.await(ctx, time.Now(), s.complete)
	if err != nil {
		return err
	}
	tasks, err := s.taskPIDs(ctx)
	if err != nil {
		return err
	}
	var pids []int
	for _, n := range s.nodes {
		pids = append(pids, n.pid())
	}
	share := starveShare * float64(len(pids))
	release, err := throttle(s.Cgroup+"-starved", pids, share)
	if err != nil {
		return err
	}
	r.note("all daemons together were limited to %.2g %% of a core for %v", 100*share, starveFor)
	s.progress("starving")
	if err := errors.Join(testbed.Pause(ctx, starveFor), release()); err != nil {
		return err
	}
	begin := time.Now()
	var stableSince time.Time
	term := old.term
	err = s.poll(ctx, begin, func() (bool, string) {
		st, err := s.status(ctx)
		if err != nil {
			stableSince = time.Time{}
			return false, err.Error()
		}
		switch {
		case !s.complete(st):
			stableSince = time.Time{}
		case stableSince.IsZero() || st.term != term:
			stableSince = time.Now()
		}
		term = st.term
		return !stableSince.IsZero() && time.Since(stableSince) >= stableFor, st.String()
	})
	if err != nil {
		stableSince = time.Now()
	}
	r.add(Seconds, stableSince.Sub(begin).Seconds())
	r.add("terms", float64(term-old.term))
	s.countKilled(r, tasks)
	return err
}

// taskPIDs returns the processes of the service's tasks.
func (s *scenario) taskPIDs(ctx context.Context) (pids []int, err error) {
	err = testbed.Await(ctx, fmt.Sprintf("%d sleep processes", s.tasks), func() bool {
		pids = sleepers(s.Cgroup)
		return len(pids) >= s.tasks
	})
	return pids, err
}

// countKilled records how many of the given task processes no longer exist.
func (s *scenario) countKilled(r *Result, before []int) {
	if s.tasks == 0 {
		return
	}
	after := sleepers(s.Cgroup)
	gone := slices.DeleteFunc(before, func(pid int) bool { return slices.Contains(after, pid) })
	r.add(TasksKilled, float64(len(gone)))
}
