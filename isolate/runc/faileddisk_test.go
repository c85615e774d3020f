package runc_test

import (
	"context"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
	"muster/isolate/runc"
)

func TestExitIsReportedWithoutTheDisk(t *testing.T) {
	for name, fail := range map[string][]string{
		"aborted": {"mount", "-o", "remount,abort"}, "frozen": {"fsfreeze", "--freeze"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			disk, _ := isolatetest.PowerCutDisk(t)
			b := &transientBench{bench: newBench(t)}
			b.cfg.Dir = filepath.Join(disk, "containers")
			d, spec := b.open(), b.shell("exec sleep 1000")
			_, err := d.Start(t.Context(), spec)
			b.must(err)
			defer d.Destroy(t.Context(), spec.ID) // kills the shim, even if the files cannot be removed
			next := b.open()
			b.must(exec.Command(fail[0], append(fail[1:], disk)...).Run())
			if name == "frozen" {
				defer func() { b.must(exec.Command("fsfreeze", "--unfreeze", disk).Run()) }()
			}
			b.must(d.Signal(spec.ID, int(unix.SIGTERM), true))
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			for _, d := range []*runc.Driver{d, next} {
				if exit, err := d.Wait(ctx, spec.ID); err != nil || exit.Lost || exit.Signal != int(unix.SIGTERM) {
					t.Errorf("got %+v, %v, want SIGTERM", exit, err)
				}
			}
		})
	}
}
