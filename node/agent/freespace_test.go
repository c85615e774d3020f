package agent

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/node/agent/diskspace"
	"muster/node/agent/limitation"
	"muster/offers/mesos"
)

// emptyCache returns a cache that frees nothing.
func (r *rig) emptyCache(onEvict func()) []diskspace.Cache {
	return []diskspace.Cache{{
		Dir: r.cfg.Dir, UnusedBytes: func() int64 { return 0 },
		Evict: func(context.Context, func() bool) error { onEvict(); return nil },
	}}
}

// freeSpace requests bytes from a disk that reports freed space late.
func (r *rig) freeSpace(bytes int64) {
	missing := func() int64 { return bytes }
	_, err := r.agent.FreeSpace(diskspace.Request{Dir: r.cfg.Dir, UpTo: diskspace.Trash, Missing: missing})
	r.must(err)
}

// imageDisk is a disk of 100 MiB that holds unused images of 1 MiB each.
type imageDisk struct{ free, images atomic.Int64 } // in MiB

func (r *rig) useImageDisk(free, images int64) *imageDisk {
	d := &imageDisk{}
	d.free.Store(free)
	d.images.Store(images)
	r.cfg.Disk.Space = func(string) (limitation.DiskSpace, error) {
		return limitation.DiskSpace{Free: d.free.Load() << 20, Size: 100 << 20}, nil
	}
	r.cfg.Disk.Caches = []diskspace.Cache{{
		Dir: r.cfg.Dir, UnusedBytes: func() int64 { return d.images.Load() << 20 },
		Evict: func(_ context.Context, enough func() bool) error {
			for d.images.Load() > 0 && !enough() {
				d.images.Add(-1)
				d.free.Add(1)
			}
			return nil
		},
	}}
	return d
}

// finishTask runs a task to its end, and returns its sandbox.
func (r *rig) finishTask(name string) string {
	r.launch(frameworkInfo(), command(name))
	spec, _ := r.driver.Spec(r.container(name))
	r.exit(name, isolate.Exit{})
	r.settle()
	return spec.Sandbox
}

func TestUnusedImagesAreEvictedBeforeResultsAndTrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.cfg.GC.Now = func() time.Time { return realNow.Add(24 * time.Hour) }
		disk := r.useImageDisk(9, 50)
		defer r.ready().end()
		sandbox, entry := r.finishTask("done"), r.trashVolume()
		for _, free := range []int64{9, 0} {
			disk.free.Store(free)
			if r.pass(2 * time.Minute); !exists(sandbox) || !exists(entry.Data()) || r.agent.LowDiskSpace() > 0 {
				t.Fatalf("with %d%% free: sandbox kept: %t, trash kept: %t, LowDiskSpace() = %d",
					free, exists(sandbox), exists(entry.Data()), r.agent.LowDiskSpace())
			}
		}
		if r.agent.EvictCachesFor(r.cfg.Dir, 10<<20); disk.images.Load() != 35 {
			t.Errorf("%d images remain, want 35 after evictions for the reserve and for 10 MiB", disk.images.Load())
		}
	})
}

func TestFreeSpaceDeletesLevelsInOrderAndOnlyIfThatHelps(t *testing.T) {
	for _, c := range []struct {
		mib  int64
		upTo diskspace.Level
		left int // of the image, the sandbox and the trash entry, which hold 1 MiB each
	}{
		{1, diskspace.Trash, 2}, {2, diskspace.Trash, 1}, {3, diskspace.Trash, 0}, {4, diskspace.Trash, 3},
		{2, diskspace.Caches, 3}, {2, diskspace.Sandboxes, 1}, {3, diskspace.Sandboxes, 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, nil)
			disk := r.useImageDisk(50, 1)
			defer r.ready().end()
			dirs := []string{r.finishTask("done"), r.trashVolume().Data()}
			for _, dir := range dirs {
				r.must(os.WriteFile(filepath.Join(dir, "data"), make([]byte, 1<<20), 0o600))
			}
			kept := func() []bool { return []bool{disk.images.Load() > 0, exists(dirs[0]), exists(dirs[1])} }
			freed, err := r.agent.FreeSpace(diskspace.Request{Dir: r.cfg.Dir, UpTo: c.upTo, Missing: func() int64 {
				deleted := slices.DeleteFunc(kept(), func(kept bool) bool { return kept })
				return (c.mib - int64(len(deleted))) << 20
			}})
			want := []bool{c.left > 2, c.left > 1, c.left > 0}
			if err != nil || freed != (c.left < 3) || !slices.Equal(kept(), want) {
				t.Errorf("%+v: FreeSpace() = %t, %v and kept %v, want %v", c, freed, err, kept(), want)
			}
		})
	}
}

func TestConcurrentWriterCostsNoResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		disk := r.useImageDisk(50, 10)
		defer r.ready().end()
		sandbox, satisfied := r.finishTask("done"), false
		_, err := r.agent.FreeSpace(diskspace.Request{Dir: r.cfg.Dir, UpTo: diskspace.Trash, BestEffort: true,
			Missing: func() int64 {
				if satisfied || disk.images.Load() == 10 {
					return 1
				}
				satisfied = true
				return 0
			}})
		if err != nil || !exists(sandbox) {
			t.Errorf("sandbox kept: %t (error %v)", exists(sandbox), err)
		}
	})
}

func TestStartOnFullDiskKeepsResultsIfImagesSuffice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var disk *imageDisk
		r := newRig(t, func(isolate.Spec) (b isolatetest.Behavior) {
			if disk.images.Load() > 0 {
				b.StartErr = unix.ENOSPC
			}
			return b
		})
		disk = r.useImageDisk(50, 0)
		defer r.ready().end()
		sandbox := r.finishTask("done")
		disk.images.Store(10)
		r.launch(frameworkInfo(), command("large"))
		if r.wantStates("large", starting, runs); !exists(sandbox) {
			t.Error("the sandbox of a finished task was deleted")
		}
	})
}

type oversizedImageError struct{ error }

func (e oversizedImageError) Unwrap() error     { return e.error }
func (oversizedImageError) MissingBytes() int64 { return 1 << 40 }

func TestImageThatCannotFitDeletesNoResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sandbox string
		r := newRig(t, func(isolate.Spec) (b isolatetest.Behavior) {
			if sandbox != "" {
				b.StartErr = oversizedImageError{unix.ENOSPC}
			}
			return b
		})
		r.useImageDisk(50, 0)
		defer r.ready().end()
		sandbox = r.finishTask("done")
		r.launch(frameworkInfo(), command("large"))
		if r.pass(10 * time.Second); !exists(sandbox) {
			t.Error("the sandbox of a finished task was deleted in vain")
		}
	})
}

func TestUnusedImagesAreEvictedBeforePods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		disk := r.useImageDisk(6, 10)
		defer r.ready().end()
		framework, task := builtInFramework(), command("t")
		task.Command, task.Executor = nil, &mesos.ExecutorInfo{
			ExecutorId: &mesos.ExecutorID{Value: new("kubelet")}, FrameworkId: framework.Id, Command: task.Command,
		}
		r.launch(framework, task)
		if r.pass(10 * time.Second); disk.free.Load() != 7 {
			t.Errorf("%d%% of the disk are free, want 7%%", disk.free.Load())
		}
	})
}
