package driver

import (
	"fmt"
	"testing"
	"time"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// reconciled adds the tasks that a Tick reconciles to seen, and returns their number.
func reconciled(d *Driver, after time.Duration, seen map[string]bool) (n int) {
	d.Tick(start.Add(after), nil)
	_, calls := d.TakeOutput()
	for _, c := range calls {
		for _, task := range c.GetReconcile().GetTasks() {
			seen[task.GetTaskId().GetValue()] = true
			n++
		}
	}
	return n
}

func TestLaunchesOfLargeRolloutArePolledInTurn(t *testing.T) {
	d, launch := subscribed(), &mesos.Offer_Operation_Launch{}
	for n := range 3 * maxPolledLaunches {
		d.Track(fmt.Sprint(n), "agent")
		launch.TaskInfos = append(launch.TaskInfos, &mesos.TaskInfo{TaskId: &mesos.TaskID{Value: new(fmt.Sprint(n))}})
	}
	d.Call(&scheduler.Call{Accept: &scheduler.Call_Accept{
		Operations: []*mesos.Offer_Operation{{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: launch}},
	}})
	d.Track("older", "agent")
	tick(d, 0)

	seen := map[string]bool{}
	for poll := range time.Duration(4) {
		delete(seen, "older")
		if n := reconciled(d, (poll+1)*pollInterval, seen); n != maxPolledLaunches+1 || !seen["older"] {
			t.Errorf("poll %d names %d tasks, want %d launches and the older task", poll, n, maxPolledLaunches)
		}
	}
	if len(seen) != len(launch.TaskInfos)+1 {
		t.Errorf("%d tasks were polled, want all", len(seen))
	}
}

func TestManyTasksAreReconciledInParts(t *testing.T) {
	d, seen := subscribed(), map[string]bool{}
	for n := range 2*maxReconciled + 2 {
		d.Track(fmt.Sprint(n), "agent")
	}
	clear(d.tasks.unconfirmed)

	at := fullReconcileInterval
	for part, want := range []int{maxReconciled, maxReconciled, 1} {
		if n := reconciled(d, at, seen); n != want {
			t.Errorf("part %d names %d tasks, want %d", part, n, want)
		}
		d.Untrack("9999") // the last one in the queue
		at = d.Deadline().Sub(start)
	}
	if len(seen) != 2*maxReconciled+1 || at != 2*fullReconcileInterval {
		t.Errorf("%d tasks were reconciled, and the next deadline is after %v", len(seen), at)
	}
}
