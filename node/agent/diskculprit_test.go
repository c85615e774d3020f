package agent

import (
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/agent/limitation"
)

func TestNextDiskKillWaitsOnlyForTheVictimsSpace(t *testing.T) {
	for _, reserveReturns := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, nil)
			var free atomic.Int64
			r.cfg.Disk = limitation.DiskRules{Space: func(string) (limitation.DiskSpace, error) {
				return limitation.DiskSpace{Free: free.Load(), Size: 200 << 20}, nil
			}}
			free.Store(50 << 20)
			r.ready()
			defer r.end()
			fillDisk := func(task string) (sandbox string) {
				r.launch(frameworkInfo(), needs(command(task), "cpus:1;mem:32;disk:1"))
				spec, _ := r.driver.Spec(r.container(task))
				fill(t, spec.Sandbox, 5)
				free.Store(9 << 20)
				r.pass(5 * time.Second)
				r.wantStates(task, starting, runs, failed)
				want := "task " + task + " has grown to 5 MB, but was allocated 1 MB"
				if got := r.agent.DiskCulprit(); got != want {
					t.Errorf("DiskCulprit() = %q, want %q", got, want)
				}
				return spec.Sandbox
			}

			sandbox := fillDisk("first")
			if reserveReturns {
				free.Store(50 << 20)
				r.pass(5 * time.Second)
				if got := r.agent.DiskCulprit(); got != "" {
					t.Errorf("after the shortage, DiskCulprit() = %q", got)
				}
			} else if err := os.RemoveAll(sandbox); err != nil {
				t.Fatal(err)
			}
			fillDisk("restarted")
		})
	}
}
