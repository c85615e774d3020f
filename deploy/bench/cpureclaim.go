package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"time"

	"muster/deploy/testbed"
	"muster/offers/mesos"
)

// cpuReclaim measures how long a non-revocable task waits for its CPU until the youngest revocable task is frozen. It
// fails unless the node stops revocable offers, throttles, freezes and evicts, youngest first.
func cpuReclaim(ctx context.Context, m *machine) (o outcome, err error) {
	if runtime.NumCPU() < 2 {
		return o, cannot("needs two CPUs: one for non-revocable tasks and one for revocable tasks")
	}
	args := append(slices.Clone(quickOversubscription), "--oversubscription-system-cpus", fmt.Sprint(runtime.NumCPU()-2),
		"--cgroups-separate-revocable=false") // so that PrioritizeCPU covers the revocable tasks
	err = withClusterOf(ctx, m, testbed.Config{Resources: "cpus:2;mem:2048;disk:1024", Args: args}, func(c *testbed.Cluster) error {
		return withFramework(ctx, c.Machines[0], func(owner *framework) (err error) {
			r := reclaimRun{node: c.Machines[0], owner: owner, ids: map[string]string{}}
			if err := r.startOwnerTasks(ctx); err != nil {
				return err
			}
			if r.batch, err = subscribe(ctx, r.node.API(), mesos.FrameworkInfo_Capability_REVOCABLE_RESOURCES); err != nil {
				return err
			}
			defer func() { err = errors.Join(err, r.batch.close()) }()
			busy := shellArgs(fmt.Sprintf(spinOnCPU, 1))
			err = r.start(ctx, r.batch,
				tasks{prefix: "old", cpus: .1, revocable: true, argv: busy},
				tasks{prefix: "young", cpus: .8, revocable: true, argv: busy})
			if err != nil {
				return err
			}
			o, err = r.contend(ctx)
			return err
		})
	})
	return o, err
}

type reclaimRun struct {
	node         *testbed.Machine
	owner, batch *framework
	ids          map[string]string // the task IDs by name
}

const spinOnCPU = "exec taskset -c %d sh -c 'while :; do :; done'"

func shellArgs(command string) []string { return []string{"/bin/sh", "-c", command} }

// startOwnerTasks starts a server and its rival, which will share the first CPU. It leaves later offers to others.
func (r *reclaimRun) startOwnerTasks(ctx context.Context) error {
	waiting := shellArgs("until [ -e go ]; do sleep 0.05; done; " + fmt.Sprintf(spinOnCPU, 0))
	// The kernel splits the weight of the containers' parent cgroup among the CPUs, in proportion to the weight of the
	// tasks on each. If the server had a high weight, the revocable tasks would get no time on the second CPU.
	err := r.start(ctx, r.owner,
		tasks{prefix: "server", cpus: .02, argv: waiting},
		tasks{prefix: "rival", cpus: .02, argv: waiting},
		tasks{prefix: "spare", cpus: 1.76, argv: shellArgs("exec sleep 9000")})
	if err != nil {
		return err
	}
	rest, err := r.owner.take(ctx, "", 0, false)
	if err != nil {
		return err
	}
	return errors.Join(r.owner.session.Suppress(ctx), r.owner.session.Decline(ctx, 0, rest[0].GetId()))
}

// start runs one task of each kind, in order.
func (r *reclaimRun) start(ctx context.Context, f *framework, kinds ...tasks) error {
	for _, t := range kinds {
		t.n = 1
		ids, _, err := f.launch(ctx, t)
		if err != nil {
			return err
		}
		if _, err := f.reach(ctx, mesos.TaskState_TASK_RUNNING, ids...); err != nil {
			return err
		}
		r.ids[t.prefix] = ids[0]
	}
	return nil
}

type qosCorrection struct {
	Time           time.Time
	Action, Reason string
	Task           string `json:"task_id"`
}

type qosReport struct {
	Now struct {
		RevocableUsed struct{ CPUs float64 } `json:"revocable_used"`
	}
	Corrections []qosCorrection
}

// indexOf returns the index of the first correction with an action, or -1. An empty task matches any.
func (q qosReport) indexOf(action, task string) int {
	return slices.IndexFunc(q.Corrections, func(c qosCorrection) bool {
		return c.Action == action && (task == "" || c.Task == task)
	})
}

func (r *reclaimRun) awaitReport(ctx context.Context, what string, ok func(qosReport) bool) (q qosReport, err error) {
	timeout := testbed.Await(ctx, what, func() bool {
		err = r.node.GetJSON(ctx, "/muster/v1/oversubscription", &q)
		return err == nil && ok(q)
	})
	return q, errors.Join(timeout, err)
}

// contend lets the server and its rival work until the younger revocable task is frozen, and waits for its eviction.
func (r *reclaimRun) contend(ctx context.Context) (o outcome, err error) {
	restore, err := testbed.PrioritizeCPU("muster")
	if err != nil {
		return o, err
	}
	defer func() { err = errors.Join(err, restore()) }()
	// Throttling limits a task to a fraction of its usage. One that is throttled too early would stop interfering.
	busy := func(q qosReport) bool { return q.Now.RevocableUsed.CPUs > .8 }
	if _, err := r.awaitReport(ctx, "the revocable tasks to keep a CPU busy", busy); err != nil {
		return o, err
	}
	for _, pid := range []int{r.node.PID(), os.Getpid()} { // the tasks are about to saturate both CPUs
		undo, failed := testbed.PrioritizeProcess(pid)
		if failed != nil {
			return o, failed
		}
		defer func() { err = errors.Join(err, undo()) }()
	}
	pids, err := running(ctx, r.node, len(r.ids))
	if err != nil {
		return o, err
	}
	began := time.Now()
	for _, name := range []string{"server", "rival"} {
		if err := os.WriteFile(fmt.Sprintf("/proc/%d/cwd/go", pids[r.ids[name]]), nil, 0o644); err != nil {
			return o, err
		}
	}
	youngIs := func(action string) func(qosReport) bool {
		return func(q qosReport) bool { return q.indexOf(action, r.ids["young"]) >= 0 }
	}
	if _, err := r.awaitReport(ctx, "the younger revocable task to be frozen", youngIs("freeze")); err != nil {
		return o, err
	}
	// If the server still had to wait, the agent would conclude that the revocable tasks are not the cause.
	if err := r.owner.kill(ctx, r.ids["rival"]); err != nil {
		return o, err
	}
	q, err := r.awaitReport(ctx, "the younger revocable task to be evicted", youngIs("evict"))
	if err != nil {
		return o, err
	}
	if _, err := r.batch.reach(ctx, mesos.TaskState_TASK_GONE, r.ids["young"]); err != nil {
		return o, err
	}
	if err := r.owner.reconcile(ctx, mesos.TaskState_TASK_RUNNING, r.ids["server"], r.ids["spare"]); err != nil {
		return o, err
	}
	return q.escalation(r.ids["young"], began)
}

// escalation checks the corrections, and returns the time until the task was frozen.
func (q qosReport) escalation(young string, began time.Time) (o outcome, err error) {
	for _, action := range []string{"withhold", "limit", "freeze", "evict"} {
		first := q.indexOf(action, "")
		if first < 0 || (action == "freeze" || action == "evict") && q.Corrections[first].Task != young {
			return o, fmt.Errorf("the correction %s is missing, or did not start with %s: %+v", action, young, q.Corrections)
		}
		c := q.Corrections[first]
		if action == "freeze" {
			o.samples = []float64{c.Time.Sub(began).Seconds()}
		}
		o.notes = append(o.notes, fmt.Sprintf("%s after %s: %s", action, c.Time.Sub(began).Round(10*time.Millisecond), c.Reason))
	}
	return o, nil
}
