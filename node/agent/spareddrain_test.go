package agent

import (
	"testing"
	"testing/synctest"

	"muster/offers/mesos"
	"muster/offers/protocol"
)

// When an agent registers again, it must end any drain that leaves tasks running. Such a drain never ends by itself,
// and the leader forgets the drain when it prunes an unreachable agent.
func TestRegistrationEndsDrainThatSparesTasks(t *testing.T) {
	for name, registerAgain := range map[string]func(*rig){
		"new leader": func(r *rig) {
			r.leader.Term++
			r.connect()
		},
		"daemon restart": func(r *rig) {
			r.kill()
			r.ready()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, nil).ready()
				defer func() { r.end() }()
				f := frameworkInfo(mesos.FrameworkInfo_Capability_PARTITION_AWARE)
				r.launch(f, command("spared"))
				r.drainSparing(f)
				r.launch(f, command("during"))
				r.wantStates("during", mesos.TaskState_TASK_DROPPED)

				registerAgain(r)
				r.launch(f, command("after"))
				r.wantStates("after", starting, runs)

				r.kill()
				if r.start(0); r.agent.State().Drain != nil {
					t.Error("the drain was restored from the checkpoint after a restart, want it cleared by the " +
						"registration")
				}
				r.connect()
				r.drainSparing(f) // if the drain is still in force, the leader sends the drain again
				r.launch(f, command("repeated"))
				r.wantStates("repeated", mesos.TaskState_TASK_DROPPED)
				r.wantStates("spared", starting, runs)
			})
		})
	}
}

// drainSparing starts a drain that leaves the tasks of a framework running.
func (r *rig) drainSparing(f *mesos.FrameworkInfo) {
	r.t.Helper()
	config := &mesos.DrainConfig{SparedFrameworks: []*mesos.FrameworkID{f.GetId()}}
	r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_Drain{Drain: &protocol.Drain{Config: config}}})
	r.settle()
}
