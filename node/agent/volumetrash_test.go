package agent

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/isolate/volume/lineage"
	"muster/node/agent/limitation"
	"muster/node/agent/trash"
	"muster/node/agent/volume"
	"muster/offers/acl"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
)

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) preciousFile() string { return filepath.Join(r.cfg.Dir, volumeDir, "precious") }

// trashVolume creates a volume with data, destroys it and returns its entry.
func (r *rig) trashVolume() trash.Entry {
	r.apply("r", reserveOp(reserved(r.t, "disk:10")...))
	r.apply("c", createOp(volumeResource(r.t, "v1")))
	r.settle()
	r.must(os.WriteFile(r.preciousFile(), make([]byte, 64<<10), 0o600))
	r.apply("d", destroyOp(volumeResource(r.t, "v1")))
	r.settle()
	entries, err := r.agent.Trash()
	if len(entries) != 1 || exists(r.preciousFile()) {
		r.t.Fatalf("the trash holds %v (%v), want the destroyed volume", entries, err)
	}
	return entries[0]
}

func TestUndeleteSurvivesAKillAtEveryWrite(t *testing.T) {
	for at := 1; at < 12; at++ {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, nil).ready()
			e := r.trashVolume()
			r.end()
			r.start(at)
			go func() { _ = r.agent.Undelete(t.Context(), e) }() // fails if the agent crashes
			synctest.Wait()
			r.kill()
			defer r.ready().end()
			if left, _ := r.agent.Trash(); len(left) > 0 {
				r.must(r.agent.Undelete(t.Context(), left[0]))
			}
			v, err := r.agent.LocateVolume(e.Location)
			if v.History != e.History || err != nil || !exists(r.preciousFile()) || !strings.Contains(r.total(), "v1") {
				t.Errorf("crash %d: got %+v (%v) in %s, want %+v with its data", at, v.History, err, r.total(), e.History)
			}
		})
	}
}

func TestUndeleteTakesNothingFromOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		e := r.trashVolume()
		r.apply("e", createOp(volumeResource(t, "v1")))
		r.settle()
		if err := r.agent.Undelete(t.Context(), e); !errors.Is(err, trash.ErrOccupied) {
			t.Fatalf("with an empty volume of the same ID: got %v, want ErrOccupied", err)
		}
		r.apply("f", destroyOp(volumeResource(t, "v1")))
		r.apply("g", createOp(volumeResource(t, "v2")))
		r.launch(frameworkInfo(), needs(command("t"), "cpus:1;mem:32;disk:985"))
		r.settle()
		if err := r.agent.Undelete(t.Context(), e); err == nil || !strings.Contains(err.Error(), "reserved or in use") {
			t.Fatalf("while a task has the disk: got %v, want a refusal", err)
		}
		r.exit("t", isolate.Exit{})
		r.settle()
		r.must(r.agent.Undelete(t.Context(), e))
	})
}

func TestUndeleteWaitsForPendingOperations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		e := r.trashVolume()
		slowDisk := make(chan struct{})
		r.agent.operations.Disks.Do("", func() { <-slowDisk })
		time.AfterFunc(3*time.Second, func() { close(slowDisk) })
		r.apply("e", createOp(volumeResource(t, "v2")))
		synctest.Wait()
		if err := r.agent.Undelete(t.Context(), e); err != nil || !exists(r.preciousFile()) {
			t.Errorf("while another volume is being created: got %v, want the volume with its data", err)
		}
		<-slowDisk
	})
}

func TestTrashIsErasedAfterADayOrForSpace(t *testing.T) {
	for _, reason := range []string{"age", "reserve", "copy"} {
		synctest.Test(t, func(t *testing.T) {
			var used atomic.Int64
			r := newRig(t, nil)
			r.cfg.Disk.Space = func(string) (limitation.DiskSpace, error) {
				return limitation.DiskSpace{Free: (100 - used.Load()) << 30, Size: 100 << 30}, nil
			}
			defer r.ready().end()
			e := r.trashVolume()
			r.freeSpace(1 << 30) // would not help
			if reason == "age" {
				time.Sleep(trash.DefaultRetention - time.Hour)
			}
			if time.Sleep(time.Minute); !exists(e.Data()) {
				t.Fatal("the entry was erased early")
			}
			switch reason {
			case "age":
				time.Sleep(2 * time.Hour)
			case "reserve":
				used.Store(97)
			case "copy":
				r.freeSpace(1)
			}
			if time.Sleep(time.Minute); exists(e.Data()) {
				t.Errorf("%s: the entry was not erased", reason)
			}
		})
	}
}

func TestDestroyUsesTheJournalsReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		r.must(r.agent.Undelete(t.Context(), r.trashVolume()))
		r.end()
		r.make(0)
		r.world.onlyReserveLeft = true
		r.run()
		defer r.end()
		r.connect()
		r.apply("x", destroyOp(volumeResource(t, "v1")))
		if r.settle(); r.operationState("x") != mesos.OperationState_OPERATION_FINISHED {
			t.Errorf("DESTROY on a full disk: got %v", r.operationState("x"))
		}
	})
}

func TestMountedGroupVolumeIsNotDeleted(t *testing.T) {
	for mount, want := range map[string]error{
		"_shop": volume.ErrInUse, "_shop/a": volume.ErrInUse, "_shop/a/b": volume.ErrInUse, "_shop/ab": nil,
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, nil).ready()
			defer r.end()
			r.must(os.MkdirAll(filepath.Join(r.agent.volumes.GroupDir("/shop"), "a"), 0o755))
			task := command("t")
			task.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Volumes: []*mesos.Volume{{
				ContainerPath: new("files"), Mode: mesos.Volume_RW.Enum(), Source: &mesos.Volume_Source{
					DockerVolume: &mesos.Volume_Source_DockerVolume{Driver: new(mesos.GroupVolumeDriver), Name: &mount},
				},
			}}}
			at := volume.Location{Group: "/shop", Path: "a"}
			r.must(r.agent.WhileUnused(t.Context(), func() error {
				r.launch(frameworkInfo(), task)
				if r.settle(); slices.Contains(r.states("t"), mesos.TaskState_TASK_RUNNING) {
					t.Error("a task started during a change of volumes")
				}
				return nil
			}, at))
			if _, err := r.agent.DeleteVolume(t.Context(), at, lineage.Record{Generation: 1}); !errors.Is(err, want) {
				t.Errorf("while a task mounts %s: got %v, want %v", mount, err, want)
			}
		})
	}
}

func TestReaderDoesNotCreateAConfirmedGroupVolume(t *testing.T) {
	for confirmed, want := range map[string]mesos.TaskState{
		"a": mesos.TaskState_TASK_FAILED, "b": mesos.TaskState_TASK_RUNNING,
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, nil).ready()
			defer r.end()
			task := command("t")
			task.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(generation.CopiesLabel), Value: &confirmed}}}
			task.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Volumes: []*mesos.Volume{{
				ContainerPath: new("files"), Mode: mesos.Volume_RO.Enum(), Source: &mesos.Volume_Source{
					DockerVolume: &mesos.Volume_Source_DockerVolume{Driver: new(mesos.GroupVolumeDriver), Name: new("_shop/a/sub")},
				},
			}}}
			framework := frameworkInfo()
			framework.Principal = new(acl.BuiltInPrincipal)

			r.launch(framework, task)
			r.settle()
			if got := r.states("t"); !slices.Contains(got, want) {
				t.Errorf("with a confirmed copy of %s, got %v, want %v", confirmed, got, want)
			}
		})
	}
}

func TestFrameworkVolumeGetsItsSpaceFromTheTrash(t *testing.T) {
	const size, short = 10 << 20, 10<<20 - 32<<10
	for _, c := range []struct {
		principal string
		free      int64
		kept      bool
	}{{"kafka", size, true}, {"kafka", short, false}, {acl.BuiltInPrincipal, short, true}} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, nil)
			r.cfg.Disk.Space = func(string) (limitation.DiskSpace, error) {
				return limitation.DiskSpace{Free: c.free, Size: 2 * size}, nil
			}
			defer r.ready().end()
			e, next := r.trashVolume(), volumeResource(t, "v2")
			next.Disk.Persistence.Principal = &c.principal
			r.apply("e", createOp(next))
			if r.settle(); r.operationState("e") != mesos.OperationState_OPERATION_FINISHED || exists(e.Data()) != c.kept {
				t.Errorf("%+v: got %v, entry kept: %t", c, r.operationState("e"), exists(e.Data()))
			}
		})
	}
}

func TestFailedTaskGetsPromisedSpaceFromTheTrash(t *testing.T) {
	const size, short = 10 << 20, 10<<20 - 32<<10
	for _, c := range []struct {
		code   int
		free   int64
		stderr string
		kept   bool
	}{
		{1, short, "fallocate: No space left on device", false},
		{1, short, "database or disk is full", false},
		{1, short, "no such table: orders", true},
		{1, size, "No space left on device", true},
		{0, short, "No space left on device", true},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, nil)
			r.cfg.Disk.Space = func(string) (limitation.DiskSpace, error) {
				return limitation.DiskSpace{Free: c.free, Size: 2 * size}, nil
			}
			defer r.ready().end()
			e, next, task := r.trashVolume(), volumeResource(t, "v2"), command("t")
			next.Disk.Persistence.Principal, task.Resources = new(acl.BuiltInPrincipal), append(task.Resources, next)
			r.apply("e", createOp(next))
			r.launch(frameworkInfo(), task)
			r.settle()
			for _, launched := range r.agent.work.Tasks {
				r.must(os.WriteFile(filepath.Join(launched.Launch.GetDirectory(), "stderr"), []byte(c.stderr), 0o600))
			}
			r.exit("t", isolate.Exit{Code: c.code})
			if r.settle(); exists(e.Data()) != c.kept {
				t.Errorf("%+v: entry kept: %t", c, exists(e.Data()))
			}
		})
	}
}

func TestLaunchErasesNoTrashForUnusedSpaceOfClaims(t *testing.T) {
	for principal, kept := range map[string]bool{"kafka": false, acl.BuiltInPrincipal: true} {
		synctest.Test(t, func(t *testing.T) {
			var used atomic.Int64
			r := newRig(t, nil)
			r.cfg.Disk.Space = func(string) (limitation.DiskSpace, error) {
				return limitation.DiskSpace{Free: 10<<20 - used.Load(), Size: 20 << 20}, nil
			}
			defer r.ready().end()
			e, next := r.trashVolume(), volumeResource(t, "v2")
			next.Disk.Persistence.Principal = &principal
			r.apply("e", createOp(next))
			r.settle()
			used.Store(32 << 10)
			v, err := r.agent.volumes.Lookup(e.Location.Role, "v2")
			r.must(err)
			if r.must(r.agent.usePersistentVolumes(command("t"), []volume.Volume{v}, true)); exists(e.Data()) != kept {
				t.Errorf("%s: entry kept: %t, want %t", principal, !kept, kept)
			}
		})
	}
}

func TestTrashIsErasedBeforePodsAreEvicted(t *testing.T) {
	for _, c := range []struct {
		framework *mesos.FrameworkInfo
		free      int64 // per mille
		kept      bool
	}{{builtInFramework(), 65, false}, {builtInFramework(), 75, true}, {frameworkInfo(), 65, true}} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, nil)
			r.cfg.Disk.Space = func(string) (limitation.DiskSpace, error) {
				return limitation.DiskSpace{Free: c.free << 30, Size: 1000 << 30}, nil
			}
			defer r.ready().end()
			e, task := r.trashVolume(), command("t")
			task.Command, task.Executor = nil, &mesos.ExecutorInfo{
				ExecutorId: &mesos.ExecutorID{Value: new("kubelet")}, FrameworkId: c.framework.Id, Command: task.Command,
			}
			r.launch(c.framework, task)
			if time.Sleep(2 * trashSpaceInterval); exists(e.Data()) != c.kept {
				t.Errorf("%+v: entry kept: %t", c, exists(e.Data()))
			}
		})
	}
}
