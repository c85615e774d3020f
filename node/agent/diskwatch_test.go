package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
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
	"muster/offers/protocol"
)

// fill writes a file of mb megabytes under dir, a hard link to it, and a symbolic link to /.
func fill(t *testing.T, dir string, mb int) {
	t.Helper()
	deep := filepath.Join(dir, "a", "b")
	if err := os.MkdirAll(deep, 0o755); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(deep, "f")
	if err := os.WriteFile(file, []byte(strings.Repeat("x", mb<<20)), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Link(file, filepath.Join(dir, "g")); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("/", filepath.Join(dir, "h")); err != nil {
		t.Fatal(err)
	}
}

func TestTaskOverDiskQuotaIsKilled(t *testing.T) {
	for name, c := range map[string]struct {
		rules limitation.DiskRules
		mb    int
		ended bool
	}{
		"within":     {limitation.DiskRules{Enforce: true}, 2, false},
		"beyond":     {limitation.DiskRules{Enforce: true}, 5, true},
		"only shown": {limitation.DiskRules{Interval: 15 * time.Second}, 5, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, nil)
				r.cfg.Disk = c.rules
				r.ready()
				defer r.end()
				r.launch(frameworkInfo(), needs(command("t"), "cpus:1;mem:32;disk:3"))
				id := r.container("t")
				spec, _ := r.driver.Spec(id)
				fill(t, spec.Sandbox, c.mb)
				time.Sleep(16 * time.Second)
				r.settle()
				got := r.agent.State().Disks[string(id)]
				if least := uint64(c.mb) << 20; got.Limit != 3<<20 || got.Used < least || got.Used > least+1<<19 {
					t.Errorf("disk usage = %+v, want a limit of 3 MB and about %d MB used", got, c.mb)
				}
				if !c.ended {
					r.wantStates("t", starting, runs)
					return
				}
				r.wantStates("t", starting, runs, failed)
				s := r.last("t")
				if s.GetReason() != mesos.TaskStatus_REASON_CONTAINER_LIMITATION_DISK || len(s.GetLimitation().GetResources()) != 1 {
					t.Errorf("task status = %v, want a disk limitation with one resource", s)
				}
			})
		})
	}
}

// A task's disk usage includes its writes to /tmp and to the writable layer of its image.
func TestScratchCountsAgainstDiskQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		scratch := t.TempDir()
		r := newRig(t, nil)
		r.cfg.Disk = limitation.DiskRules{Enforce: true, Scratch: func(id isolate.ID) []string { return []string{filepath.Join(scratch, string(id)), "/not/there"} }}
		r.ready()
		defer r.end()
		r.launch(frameworkInfo(), needs(command("t"), "cpus:1;mem:32;disk:3"), needs(command("none"), "cpus:1;mem:32"))
		for _, task := range []string{"t", "none"} {
			fill(t, filepath.Join(scratch, string(r.container(task))), 4)
		}
		time.Sleep(16 * time.Second)
		r.settle()
		r.wantStates("t", starting, runs, failed)
		r.wantStates("none", starting, runs) // as in Mesos, a task without a disk allocation is exempt
	})
}

// A directory tree that is too deep to measure counts as exceeding the quota.
func TestTooDeepTreeExceedsQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.cfg.Disk = limitation.DiskRules{Enforce: true}
		r.ready()
		defer r.end()
		r.launch(frameworkInfo(), needs(command("t"), "cpus:1;mem:32;disk:100"))
		spec, _ := r.driver.Spec(r.container("t"))
		if err := os.MkdirAll(filepath.Join(spec.Sandbox, strings.Repeat("d/", 256+1)), 0o755); err != nil {
			t.Fatal(err)
		}
		time.Sleep(16 * time.Second)
		r.settle()
		if s := r.last("t"); !strings.Contains(s.GetMessage(), "cannot be measured: directories are nested more than 256 levels deep") {
			t.Errorf("task status = %v, want a message that its directories are nested too deeply", s)
		}
	})
}

// On a nearly full disk, tasks are killed one at a time, starting with the task that exceeds its disk allocation by the
// most. Tasks that exceed it only slightly are not killed.
func TestDiskReserveKillsLargestExcessFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		var free atomic.Int64
		free.Store(50 << 20)
		r.cfg.Disk = limitation.DiskRules{Space: func(string) (limitation.DiskSpace, error) {
			return limitation.DiskSpace{Free: free.Load(), Size: 200 << 20}, nil
		}}
		r.ready()
		defer r.end()
		tasks := map[string]int{"allocated": 6, "worst": 5, "second": 4, "small": 1}
		r.launch(frameworkInfo(), needs(command("allocated"), "cpus:1;mem:32;disk:8"), needs(command("worst"), "cpus:1;mem:32"),
			needs(command("second"), "cpus:1;mem:32"), needs(command("small"), "cpus:.5;mem:32"))
		for task, mb := range tasks {
			spec, _ := r.driver.Spec(r.container(task))
			fill(t, spec.Sandbox, mb)
		}
		expect := func(ended ...string) {
			t.Helper()
			r.settle()
			for task := range tasks {
				if slices.Contains(ended, task) {
					r.wantStates(task, starting, runs, failed)
				} else {
					r.wantStates(task, starting, runs)
				}
			}
		}
		time.Sleep(time.Minute)
		expect()
		r.leader.PauseAcks(true) // keeps the sandboxes of the killed tasks
		free.Store(9 << 20)
		time.Sleep(6 * time.Second)
		expect("worst")
		if m := r.last("worst").GetMessage(); !strings.Contains(m, "nearly full (9 MB are free), and this container uses 5 MB but was allocated 0 MB") {
			t.Errorf("status message = %q, want it to report the nearly full disk and the container's usage", m)
		}
		time.Sleep(time.Minute)
		expect("worst")
		time.Sleep(2 * time.Minute)
		expect("worst", "second")
		time.Sleep(10 * time.Minute)
		expect("worst", "second")
	})
}

func TestRetainedImagesAreEvictedOnlyInLastingShortage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		var free, evictions atomic.Int64
		r.cfg.Disk = limitation.DiskRules{
			Caches: []diskspace.Cache{{
				Dir: r.cfg.Dir, UnusedBytes: func() int64 { return 0 },
				Evict:         func(context.Context, func() bool) error { return nil },
				EvictRetained: func(context.Context, func() bool) error { evictions.Add(1); return nil },
			}},
			Space: func(string) (limitation.DiskSpace, error) {
				return limitation.DiskSpace{Free: free.Load(), Size: 200 << 20}, nil
			},
		}
		r.ready()
		defer r.end()
		for range 3 {
			r.pass(40 * time.Second)
			free.Store(100 << 20)
			r.pass(10 * time.Second)
			free.Store(0)
		}
		if evictions.Load() > 0 {
			t.Error("a brief disk shortage evicted retained images, want them kept")
		}
		if r.pass(90 * time.Second); evictions.Load() == 0 {
			t.Error("expected a lasting disk shortage to evict retained images, but none were evicted")
		}
	})
}

// No container is killed while unused data can still be deleted.
func TestUnusedDataIsDeletedBeforeKilling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.fakeGC(1).Store(int64(time.Hour))
		var old atomic.Pointer[string]
		spared := false
		r.cfg.Disk = limitation.DiskRules{
			Caches: r.emptyCache(func() { spared = true }),
			Space: func(string) (limitation.DiskSpace, error) {
				if dir := old.Load(); dir != nil && exists(*dir) {
					return limitation.DiskSpace{Size: 200 << 20}, nil
				}
				return limitation.DiskSpace{Free: 100 << 20, Size: 200 << 20}, nil
			},
		}
		r.ready()
		defer r.end()
		r.launch(frameworkInfo(), command("done"), command("runs"))
		done, _ := r.driver.Spec(r.container("done"))
		live, _ := r.driver.Spec(r.container("runs"))
		fill(t, live.Sandbox, 5)
		r.exit("done", isolate.Exit{})
		r.settle()
		old.Store(&done.Sandbox)
		time.Sleep(6 * time.Second)
		r.settle()
		if exists(done.Sandbox) || !spared {
			t.Errorf("old sandbox exists = %v, cache eviction was requested = %v; want false and true",
				exists(done.Sandbox), spared)
		}
		time.Sleep(5 * time.Minute)
		r.wantStates("runs", starting, runs)
	})
}

// If a start fails for lack of space, unused data of any age is deleted and the start is retried.
func TestStartIsRetriedAfterFreeingDiskSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var old string
		r := newRig(t, func(s isolate.Spec) isolatetest.Behavior {
			if old != "" && exists(old) {
				return isolatetest.Behavior{StartErr: fmt.Errorf("unpack: %w", unix.ENOSPC)}
			}
			return isolatetest.Behavior{}
		})
		r.fakeGC(0).Store(int64(time.Hour))
		spared := 0
		r.cfg.Disk = limitation.DiskRules{Caches: r.emptyCache(func() { spared++ })}
		r.ready()
		defer r.end()
		r.launch(frameworkInfo(), command("done"))
		done, _ := r.driver.Spec(r.container("done"))
		r.exit("done", isolate.Exit{})
		r.settle()
		old = done.Sandbox
		r.launch(frameworkInfo(), command("large"))
		r.wantStates("large", starting, runs)
		if exists(old) || spared == 0 {
			t.Errorf("old sandbox exists = %v, cache eviction was requested %d times; want false and at least once",
				exists(old), spared)
		}
	})
}

// The leader learns that the disk is full, even if the disk reserve is set to 0 so that no container is killed.
func TestAgentWithFullDiskIsNotOffered(t *testing.T) {
	for _, reserve := range []float64{0, .05} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, nil)
			var free atomic.Int64
			free.Store(100 << 20)
			r.cfg.Disk = limitation.DiskRules{Reserve: &reserve, Space: func(string) (limitation.DiskSpace, error) {
				return limitation.DiskSpace{Free: free.Load(), Size: 200 << 20}, nil
			}}
			r.ready()
			defer r.end()
			for _, c := range []struct {
				free int64
				full bool
			}{{100 << 20, false}, {1 << 20, true}, {3 << 20, false}} {
				free.Store(c.free)
				time.Sleep(6 * time.Second)
				r.settle()
				if low := c.full || float64(c.free) < reserve*(200<<20); r.agent.LowDiskSpace() > 0 != low {
					t.Errorf("with %d bytes free, LowDiskSpace() = %d", c.free, r.agent.LowDiskSpace())
				}
				all := r.leader.Registrations()
				if last := all[len(all)-1]; last.GetDiskFull() != c.full || len(last.GetWithheld()) > 0 != c.full {
					t.Errorf("with %d bytes free, the agent reported DiskFull = %v and withheld resources %q, want "+
						"DiskFull = %v", c.free, last.GetDiskFull(), last.GetWithheld(), c.full)
				}
			}
		})
	}
}

// With DiskRules.Enforce, a file system quota rejects writes that exceed the limit. If DiskRules.Kill is also set, the
// writes succeed and the task is killed.
func TestFileSystemQuotaEnforcesDiskLimit(t *testing.T) {
	isolatetest.QuotaDisk(t, "xfs")
	for name, kill := range map[string]bool{"refuses": false, "ends": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, nil)
				r.cfg.Dir = t.TempDir() // on the file system with quotas
				r.cfg.Disk = limitation.DiskRules{Enforce: true, Kill: kill}
				r.ready()
				defer r.end()
				r.launch(frameworkInfo(), needs(command("t"), "cpus:1;mem:32;disk:3.001")) // the size is not a whole number of blocks
				id := r.container("t")
				spec, _ := r.driver.Spec(id)
				var err error
				for i := range 5 << 8 { // small files fill the quota up to its last block
					err = errors.Join(err, os.WriteFile(filepath.Join(spec.Sandbox, fmt.Sprint(i)), make([]byte, 4<<10), 0o644))
				}
				if kill != (err == nil) {
					t.Fatal(err)
				}
				time.Sleep(16 * time.Second)
				r.settle()
				if kill {
					r.wantStates("t", starting, runs, failed)
					return
				}
				r.wantStates("t", starting, runs)
				if got := r.agent.State().Disks[string(id)]; got.Limit>>20 != 3 || got.Used < 2<<20 || got.Used > 3<<20+8<<10 {
					t.Errorf("disk usage = %+v, want a limit of 3 MB and 2 to 3 MB used", got)
				}
			})
		})
	}
}

// Measuring disk usage is slow. If a task starts during a measurement, its allocation must be counted, because the task
// may already have written data.
func TestDiskAllocatedDuringMeasurementCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		looks := 0
		f, e := frameworkInfo(), executorInfo("e")
		r.cfg.Disk = limitation.DiskRules{Enforce: true, Scratch: func(id isolate.ID) []string {
			if looks++; looks == 1 { // the first measurement has started
				no := false
				if err := r.agent.Receive(&protocol.MasterToAgent{Term: &r.leader.Term, Message: &protocol.MasterToAgent_RunTask{RunTask: &protocol.RunTask{
					Framework: f, Tasks: []*mesos.TaskInfo{of(e, needs(command("t2"), "cpus:.1;disk:100"))}, LaunchExecutor: &no,
				}}}); err != nil {
					t.Error(err)
				}
				spec, _ := r.driver.Spec(id)
				fill(t, spec.Sandbox, 5)
			}
			return nil
		}}
		r.ready()
		defer r.end()
		r.runOn(f, true, of(e, needs(command("t1"), "cpus:.1;disk:2")))
		r.executor("e").subscribe(nil)
		time.Sleep(16 * time.Second)
		r.settle()
		r.wantStates("t1")
	})
}
