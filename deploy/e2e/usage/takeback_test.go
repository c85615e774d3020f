package usage

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/node/apitypes"
	"muster/offers/mesos"
)

var (
	trials = flag.Int("trials", 2, "how often an owner takes back its memory")
	memory = flag.Int("memory", 1024, "MiB that the owner and the borrower have together")
)

// The owner makes both CPUs busy, and grows at one of several speeds until the borrower no longer fits. Depending on the
// speed, the agent or the kernel kills the borrower.
func TestOwnerSurvivesTakingBackItsMemory_Long(t *testing.T) {
	const (
		hold = "dd if=/dev/zero bs=%dM count=1 | { head -c 1 >/dev/null; echo >held; sleep 900; } & read x <held; "
		grow = waiting + "mkfifo held; for cpu in 0 1; do taskset -c $cpu nice -n 19 sh -c 'while :; do :; done' & done; " +
			"for i in $(seq 5); do " + hold + "sleep %g; done; echo full; wait"
	)
	d := lender(t, 600, "--qos-correction-interval-min", "1s", "--offer-timeout", "1h")
	web, b := owner(t, d), batch(t, d)
	run := func(f *e2e.Framework, id, command string, cpus, mem float64) {
		o := f.AwaitOfferWith(cpus, mem, f == b)
		f.RunTasks(o, job(o, id, command, part(o, "cpus", cpus, f == b), part(o, "mem", mem, f == b)))
	}
	run(web, "keeper", "sleep 9000", 0.3, 1024) // the parent cgroup exists only with a task
	limitMemory(t, *memory<<20)
	for i := range *trials {
		server, borrower := fmt.Sprint("server", i), fmt.Sprint("borrower", i)
		run(web, server, fmt.Sprintf(grow, *memory/6, 0.07*float64(i%4)), 1, 1100)
		run(b, borrower, fmt.Sprintf("mkfifo held; "+hold+"echo full; wait", *memory*22/100), 0.1, float64(*memory/4))
		d.AwaitSandboxFile(b.ID(), borrower, "stdout", "full")
		unblockTask(d, web, server)
		d.AwaitSandboxFile(web.ID(), server, "stdout", "full")
		if kills := oomKills(d, server); kills > 0 {
			t.Errorf("trial %d: the kernel killed %d processes of the owner", i, kills)
		}
		web.CheckUndisturbed(server)
		t.Logf("trial %d: the borrower is %v: %s", i, b.Status(borrower).GetState(), b.Status(borrower).GetMessage())
		for f, id := range map[*e2e.Framework]string{web: server, b: borrower} {
			if !f.Status(id).GetState().Terminal() {
				e2e.NoError(t, f.Session.Kill(t.Context(), &mesos.TaskID{Value: &id}, nil))
				f.AwaitTerminal(id)
			}
		}
	}
}

// oomKills returns a task's count from a sample that is newer than the call.
func oomKills(d *e2e.Node, task string) (kills uint64) {
	called := time.Now()
	e2e.Await(d.T, "a sample of "+task, func() bool {
		var u apitypes.UsageView
		e2e.NoError(d.T, d.GetJSON(d.T.Context(), "/muster/v1/usage", &u))
		return slices.ContainsFunc(u.Tasks, func(t apitypes.TaskUsage) bool {
			kills = t.OOMKills
			return t.TaskID == task && t.At.After(called)
		})
	})
	return kills
}
