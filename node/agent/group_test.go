package agent

import (
	"testing"
	"testing/synctest"

	"muster/isolate"
	"muster/offers/mesos"
)

// One task of a group waits for its volume. If that task is killed or the volume cannot be created, the whole group
// terminates without starting.
func TestGroupTerminatesWithItsWaitingTask(t *testing.T) {
	custom, pod := executorInfo("e"), defaultExecutor("e")
	custom.Type = mesos.ExecutorInfo_CUSTOM.Enum()
	for _, e := range []*mesos.ExecutorInfo{custom, pod} {
		for _, killed := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				r := rigWithForeignVolume(t)
				defer r.end()
				v, look := volumeResource(t, "v1"), make(chan struct{})
				r.apply("r", reserveOp(reserved(t, "disk:20")...))
				r.settle()
				r.agent.loop.Post(func() { r.agent.disks.Do("", func() { <-look }) })
				r.apply("c", createOp(v))
				with, without := command("with"), command("without")
				with.Resources = append(with.Resources, v)
				r.group(frameworkInfo(), e, with, without)
				if killed {
					r.killTask("with", nil)
				}
				close(look)
				r.settle()
				for _, id := range []string{"with", "without"} {
					s := r.last(id)
					if ran := r.driver.Destroyed(isolate.ID(s.GetContainerStatus().GetContainerId().Path())); ran || !s.GetState().Terminal() {
						t.Errorf("executor type %v, killed = %t: task %s has started = %t and status %v, want a "+
							"terminal status without starting",
							e.GetType(), killed, id, ran, s)
					}
				}
				if left := r.agent.State().Executors; len(left) > 0 {
					t.Errorf("executor type %v, killed = %t: the executor still exists, want it removed",
						e.GetType(), killed)
				}
			})
		}
	}
}
