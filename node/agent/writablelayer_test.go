package agent

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/node/agent/limitation"
	"muster/offers/acl"
	"muster/offers/layerid"
	"muster/offers/mesos"
)

func TestOnlyBuiltInTaskSelectsLayerAndLosesItOverDiskLimit(t *testing.T) {
	for principal, want := range map[string]bool{acl.BuiltInPrincipal: true, "other": false} {
		synctest.Test(t, func(t *testing.T) {
			scratch, r := t.TempDir(), newRig(t, nil)
			r.cfg.Disk = limitation.DiskRules{Enforce: true, Scratch: func(isolate.ID) []string { return []string{scratch} }}
			r.ready()
			defer r.end()
			f, task := frameworkInfo(), needs(command("t"), "cpus:1;mem:32;disk:3")
			f.Principal = &principal
			task.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(layerid.Label), Value: new("x")}}}
			r.launch(f, task)
			spec, _ := r.driver.Spec(r.container("t"))
			fill(t, filepath.Join(scratch, "layer-x"), 4)
			time.Sleep(16 * time.Second)
			r.settle()
			r.wantStates("t", starting, runs, failed)
			if _, err := os.Stat(filepath.Join(scratch, "layer-x")); os.IsNotExist(err) != want ||
				(spec.WritableLayer != "") != want {
				t.Errorf("%s: got the layer %q, and then %v", principal, spec.WritableLayer, err)
			}
		})
	}
}
