package agent

import (
	"context"
	"testing"
	"testing/synctest"

	"muster/isolate"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

// slowStatusDriver keeps a recovering agent from learning the status of its containers.
type slowStatusDriver struct {
	isolate.Driver
	release <-chan struct{}
}

func (d slowStatusDriver) Status(id isolate.ID) (isolate.Status, error) {
	<-d.release
	return d.Driver.Status(id)
}

func (d slowStatusDriver) Start(ctx context.Context, spec isolate.Spec) (isolate.Status, error) {
	<-d.release
	return d.Driver.Start(ctx, spec)
}

func (r *rig) launchBatch() {
	job := command("job")
	job.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(tasklabel.CPUClass), Value: new(tasklabel.BatchClass)}}}
	r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: &protocol.RunTask{
		Framework: frameworkInfo(), Tasks: []*mesos.TaskInfo{job},
	}}})
	r.settle()
}

func TestBatchTaskKeepsItsClassThroughoutARecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		r.launchBatch()
		r.kill()

		release := make(chan struct{})
		r.wrap = func(w *world) isolate.Driver { return slowStatusDriver{w, release} }
		r.start(0)
		defer r.end()
		if !r.agent.State().Tasks[0].Batch {
			t.Error("the task is not batch during the recovery")
		}
		close(release)
		r.connect()
		if !r.agent.State().Tasks[0].Batch {
			t.Error("the task is not batch after the recovery")
		}
	})
}
