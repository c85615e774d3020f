package oversubscribe

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/node/agent/agenttest"
	"muster/offers/mesos"
	executorv1 "muster/offers/mesos/executor"
)

func TestTasksWithCgroupsArePredictedAndEvictedSeparately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		defer r.end()
		f, e := frameworkInfo(partitionAware), agenttest.ExecutorInfo("e")
		launch := func(id, resources string) {
			task := agenttest.WithExecutor(e, needs(command(id), resources))
			task.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new("muster.cgroup"), Value: &id}}}
			r.launch(f, task)
		}
		launch("web", "cpus:3;mem:2048")
		if _, err := r.agent.Subscribe(t.Context(), "", &executorv1.Call{
			Type: executorv1.Call_SUBSCRIBE.Enum(), Subscribe: &executorv1.Call_Subscribe{},
			FrameworkId: f.GetId(), ExecutorId: e.GetExecutorId(),
		}); err != nil {
			t.Fatal(err)
		}
		g := &fakeMachine{began: time.Now(), busy: map[string]float64{}, waits: map[string]float64{}}
		o := r.oversubscribe(g, Config{})
		time.Sleep(time.Minute)
		launch("new", "cpus:0.5;mem:32")
		for range 5 {
			time.Sleep(time.Second)
			if cpus := o.Report().Now.Revocable.CPUs; cpus < 1 {
				t.Fatalf("%v CPUs are revocable after a new task has started, want at least 1", cpus)
			}
		}

		launch("batch", "cpus{REV}:1;mem{REV}:64")
		g.set(func() { g.mem = .8 })
		time.Sleep(time.Minute)
		r.settle()
		if s := r.last("batch"); s.GetReason() != mesos.TaskStatus_REASON_CONTAINER_PREEMPTED {
			t.Errorf("the revocable task has status %v, want it preempted", s)
		}
		if s := r.agent.State(); len(s.Tasks) != 2 || !s.Executors[0].Running {
			t.Errorf("got tasks %v, want the executor to keep its other two", s.Tasks)
		}
	})
}
