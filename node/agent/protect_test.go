package agent

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/node/agent/state"
	"muster/offers/mesos"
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
		r.cfg.ProtectTask = func(*state.Task) error {
			protected.Store(r.agent.State().Tasks[0].ContainerID)
			return nil
		}
		defer r.ready().end()
		r.launch(builtInFramework(), service("t1"))
		r.wantStates("t1", tSTARTING, tRUNNING)
	})
}

func TestFailedProtectionPreventsTheStart(t *testing.T) {
	a := &Agent{cfg: Config{ProtectTask: func(*state.Task) error { return errFlaky }}}
	for _, spec := range []*isolate.Spec{{}, {BeforeStart: func() error { return nil }}} {
		a.protectBeforeStart(spec, nil)
		if err := spec.BeforeStart(); !errors.Is(err, errFlaky) {
			t.Errorf("got %v, want %v", err, errFlaky)
		}
	}
}

func TestUnknownEgressRulesPreventTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, func(isolate.Spec) isolatetest.Behavior { return isolatetest.Behavior{} })
		r.cfg.AwaitEgress = func(context.Context, *mesos.FrameworkInfo, string) error { return errFlaky }
		defer r.ready().end()
		r.launch(builtInFramework(), service("t1"))
		r.wantStates("t1", tSTARTING, tFAILED)
	})
}
