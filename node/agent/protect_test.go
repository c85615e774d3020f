package agent

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/node/agent/state"
)

func TestTaskIsProtectedBeforeItsContainerStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var protected atomic.Value
		r := newRig(t, func(spec isolate.Spec) isolatetest.Behavior {
			if spec.BeforeStart == nil || spec.BeforeStart() != nil || protected.Load() != string(spec.ID) {
				t.Errorf("container %s starts without its packet filter", spec.ID)
			}
			return isolatetest.Behavior{}
		})
		// The rules are built from the published state, which must already have the container.
		r.cfg.ProtectTask = func(*state.Task) { protected.Store(r.agent.State().Tasks[0].ContainerID) }
		defer r.ready().end()
		r.launch(builtInFramework(), service("t1"))
		r.wantStates("t1", tSTARTING, tRUNNING)
	})
}
