package volumes

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
	"muster/node/agent/volume"
	"muster/node/volumes/wire"
)

// newCopyPair returns nodes after a pass that has copied "first" at second 1. The source then has "second".
func newCopyPair(t *testing.T) (source, target *copyNode) {
	source, target = newSourceNode(t, ""), newCopyNode(t, "")
	target.mustFollow(source, 1)
	check(t, source.write("second"))
	return source, target
}

// crashAt ends a request before one of its writes, without any cleanup on disk.
func (n *copyNode) crashAt(step int) {
	n.beforeWrite = func() {
		if step--; step < 0 {
			runtime.Goexit()
		}
	}
}

// freezeAt makes the node have a version only while it is frozen.
func (n *copyNode) freezeAt(version string) {
	n.onFreeze = func(frozen bool) error {
		if frozen {
			return n.write(version)
		}
		return n.write("running")
	}
}

func (n *copyNode) addData(name string, mib int) error {
	return os.WriteFile(n.path(name), randomBytes(mib<<20), 0o600)
}

func expectError(t testing.TB, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got error %v, want %q", err, text)
	}
}

// copyUses has each way to reach the data of a copy.
func copyUses() map[string]func(*copyNode) error {
	request := func(r wire.Request) func(*copyNode) error {
		return func(n *copyNode) error { _, err := n.call(r); return err }
	}
	return map[string]func(*copyNode) error{
		"settle": request(wire.Request{Operation: wire.Settle}),
		"export": request(wire.Request{Operation: wire.Publish}),
		"backup": request(wire.Request{Operation: wire.Backup, FromCopy: true}),
		"launch": func(n *copyNode) error { return n.store.AdvanceForTask([]volume.Volume{n.own[1], n.own[0]}, 3) },
		"undelete": func(n *copyNode) error {
			check(n.t, errors.Join(n.store.Destroy(n.own[1]), n.store.Destroy(n.own[0])))
			entries, err := n.store.Trash.List(n.store.TrashDirs()...)
			if check(n.t, err); len(entries) < 2 { // an empty volume has no entry
				return volume.ErrIncomplete
			}
			for i, e := range entries {
				err = errors.Join(err, n.store.Undelete(n.own[1-i], e, func() error { return nil }))
			}
			return err
		},
	}
}

func TestNoUseSeesAPartialPassAfterACrashAtAnyStep_Long(t *testing.T) {
	source := newSourceNode(t, "")
	for name, use := range copyUses() {
		for _, first := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/first=%v", name, first), func(t *testing.T) {
				for step, crashed := 1, true; crashed; step++ {
					target := newCopyNode(t, "")
					if source.freezeAt("old"); !first {
						target.mustFollow(source, 1)
					}
					source.freezeAt("new")
					target.crashAt(step)
					_, err := target.follow(source, 2)
					if crashed = err != nil; crashed {
						expectError(t, err, "connection was closed")
					}
					target.restart()
					if err = use(target); first && crashed {
						expectError(t, err, volume.ErrIncomplete.Error())
						continue
					}
					check(t, err)
					if got := target.version(); got != "new" && (got != "old" || !crashed) {
						t.Fatalf("step %d: the copy has %q", step, got)
					}
					if _, err := os.Stat(target.journalPath(target.own[0])); err == nil && name != "backup" {
						t.Fatalf("step %d: the journal remains", step)
					}
				}
			})
		}
	}
}

func TestCopiesKeepEveryReportedPassUnderRandomCrashes(t *testing.T) {
	for seed := range uint64(2) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random, source := rand.New(rand.NewPCG(seed, 3)), newSourceNode(t, "")
			targets, reported := []*copyNode{newCopyNode(t, ""), newCopyNode(t, "")}, map[*copyNode]int64{}
			for second := int64(1); second <= 100; second++ {
				target, fault := targets[random.IntN(5)/4], random.IntN(4)
				source.freezeAt(fmt.Sprint(second))
				if target.cutAfter = 0; fault == 0 {
					target.crashAt(random.IntN(35))
				} else if fault < 3 {
					target.cutAfter = 1 + random.Int64N(1600)
				}
				if _, err := target.follow(source, second); err == nil || fault == 3 {
					check(t, err)
					reported[target] = second
				}
				if target.restart(); fault == 1 {
					source.restart()
				}
				if reported[target] > 0 && random.IntN(2) == 0 {
					result, err := target.call(wire.Request{Operation: wire.Settle})
					check(t, err)
					reported[target] = max(reported[target], result.Time.Unix())
					target.expectSettled(reported[target], fmt.Sprint(reported[target]))
				}
			}
		})
	}
}

func TestCopySurvivesPowerCutsDuringAPass(t *testing.T) {
	disk, cut := isolatetest.PowerCutDisk(t)
	source, target := newSourceNode(t, ""), newCopyNode(t, disk)
	source.freezeAt("1")
	target.mustFollow(source, 1)
	source.freezeAt("2")
	var disks []string
	step := 0
	target.beforeWrite = func() {
		if step++; step%3 == 1 {
			disks = append(disks, cut())
		}
	}
	target.mustFollow(source, 2)
	startCopyNode(t, cut()).expectSettled(2, "2")
	for _, dir := range disks {
		after := startCopyNode(t, dir)
		result, err := after.call(wire.Request{Operation: wire.Settle})
		check(t, err)
		after.expectSettled(result.Time.Unix(), fmt.Sprint(result.Time.Unix()))
	}
}

func TestFirstPassResumesWithoutSpaceForASecondCopy(t *testing.T) {
	source, target := newSourceNode(t, ""), newCopyNode(t, "")
	check(t, source.addData("a/big", 10))
	target.cutAfter = 8 << 20
	_, err := target.follow(source, 1)
	expectError(t, err, "closed")
	_, err = target.store.Accept("a")
	check(t, err)
	expectError(t, target.store.Verify(volume.Mounts(target.own[:1])), "no complete pass")
	expectError(t, target.AdvanceVolume(target.own[0], 2), "no complete pass")
	source.restart()
	if target.mustFollow(source, 2); target.traffic.Load() > 5<<19 {
		t.Errorf("%d bytes were sent for the last 2 MiB", target.traffic.Load())
	}
	target.expectSettled(2, "first")
}

func TestFailedPassLeavesTheCopyIntact(t *testing.T) {
	whenFrozen := func(n *copyNode, change func() error) error {
		once := sync.OnceValue(change)
		n.onFreeze = func(bool) error { return once() }
		return nil
	}
	for want, prepare := range map[string]func(source, target *copyNode) error{
		"from lineage": func(s, _ *copyNode) error { return s.SetVolumeLineage(s.own[1], "1000000000000000") },
		"disappeared": func(s, _ *copyNode) error {
			return whenFrozen(s, func() error { return os.RemoveAll(s.path("b")) })
		},
		"moved or replaced": func(s, _ *copyNode) error {
			return whenFrozen(s, func() error { return s.AdvanceVolume(s.own[0], 2) })
		},
		"levels deep": func(s, _ *copyNode) error { return os.MkdirAll(s.path("b"+strings.Repeat("/d", 600)), 0o700) },
		"still uses": func(s, target *copyNode) error {
			return whenFrozen(s, func() error { target.pid.Store(1); return nil })
		},
		"too little free space": func(s, _ *copyNode) error { return s.addData("b/big", 13) }, // for the journal
		"MiB more":              func(s, _ *copyNode) error { return s.addData("b/big", 7) },  // for applying it
	} {
		t.Run(want, func(t *testing.T) {
			source, target := newCopyPair(t)
			check(t, prepare(source, target))
			_, err := target.follow(source, 2)
			expectError(t, err, want)
			target.pid.Store(0)
			target.expectSettled(1, "first")
		})
	}
}

func TestCopyFollowsAMoveButNotTheOldVolume(t *testing.T) {
	source, target := newCopyPair(t)
	moved := newCopyNode(t, "")
	moved.mustFollow(source, 2)
	check(t, errors.Join(moved.store.AdvanceForTask(moved.own, 3), moved.write("third")))
	if result := target.mustFollow(moved, 3); result.Frozen != 0 {
		t.Errorf("a stopped instance was frozen for %v s", result.Frozen)
	}
	_, err := target.follow(source, 4)
	expectError(t, err, "from generation 1")
	_, err = moved.follow(source, 4)
	expectError(t, err, "a task's data")
	_, err = target.call(wire.Request{Operation: wire.Restore})
	expectError(t, err, "is a standby copy")
	target.expectSettled(3, "third")
}

func TestPassFreezesARestartedInstanceAgain(t *testing.T) {
	source, target := newCopyPair(t)
	source.onFreeze = func(frozen bool) error {
		if source.pid.Swap(2) == 2 && frozen {
			return source.write("restarted")
		}
		return nil
	}
	target.mustFollow(source, 2)
	target.expectSettled(2, "restarted")
}

func TestChangesAreNotAppliedToAModifiedCopy(t *testing.T) {
	source, target := newCopyPair(t)
	check(t, os.Remove(target.path("a/1")))
	_, err := target.follow(source, 2)
	expectError(t, err, "verification failed")
	target.mustFollow(source, 3)
	target.expectSettled(3, "second")
}

func TestDestroyingTheSourceCancelsThePassAndDropsTheIndex(t *testing.T) {
	source, target := newCopyPair(t)
	published, done := source.open(wire.Request{Operation: wire.Publish})
	defer done()
	_, err := published.Await(nil, nil)
	check(t, errors.Join(err, source.store.Destroy(source.own[0])))
	_, err = published.Await(nil, nil)
	if err == nil || len(source.indexes) > 0 {
		t.Errorf("got error %v and %d indexes, want an error and none", err, len(source.indexes))
	}
	target.expectSettled(1, "first")
}

func TestReadOnlySourceIsCopied(t *testing.T) {
	source, target := newCopyPair(t)
	check(t, unix.Mount("", source.dir, "", unix.MS_REMOUNT|unix.MS_RDONLY, ""))
	target.mustFollow(source, 2)
	target.expectSettled(2, "second")
}

func TestHalfAppliedCopyWithoutItsJournalIsRejectedAndRepaired(t *testing.T) {
	for name, damage := range map[string]func(string) error{
		"missing": os.Remove, "empty": func(f string) error { return os.Truncate(f, 0) },
		"truncated": func(f string) error { return os.Truncate(f, 300) },
	} {
		t.Run(name, func(t *testing.T) {
			source, target := newCopyPair(t)
			target.beforeWrite = func() {
				if text, err := os.ReadFile(target.path("a/1")); err != nil || string(text) == "second" {
					runtime.Goexit()
				}
			}
			_, err := target.follow(source, 2)
			expectError(t, err, "closed")
			check(t, damage(target.journalPath(target.own[0])))
			target.restart()
			for _, use := range []string{"settle", "export", "backup", "launch"} {
				expectError(t, copyUses()[use](target), "no complete pass")
			}
			target.mustFollow(source, 3)
			target.expectSettled(3, "second")
		})
	}
}

func TestBackupFromCopyNeedsNoSpaceAndExcludesPasses(t *testing.T) {
	source, target := newCopyPair(t)
	target.cfg.Reserve = 1
	backup := wire.Request{Operation: wire.Backup, FromCopy: true}
	if result, err := target.call(backup); err != nil || result.Time.Unix() != 1 {
		t.Fatalf("got a backup from %v (%v), want the time of the pass", result.Time, err)
	}
	target.cfg.Reserve = 0
	check(t, os.WriteFile(source.path("a/big"), randomBytes(1<<20), 0o600))
	result := target.mustFollow(source, 2)
	archive, done := target.open(backup)
	defer done()
	_, err := archive.Await(nil, writerFunc(func([]byte) (int, error) { return 0, io.ErrShortWrite }))
	expectError(t, err, "short write") // the backup now waits for its reader
	pass, done := target.open(wire.Request{
		Operation: wire.Follow, Sources: copyVolumes, Lineages: result.Lineages, Time: result.Time,
	})
	defer done()
	_, err = pass.Await(func(p wire.Progress) {
		if p.Step == "waiting for the standby copy" {
			target.expectSettled(2, "second") // cancels the pass and the backup
		}
	}, nil)
	if _, backupErr := archive.Await(nil, io.Discard); err == nil || backupErr == nil {
		t.Errorf("got %v for the pass and %v for the backup, want both to be canceled", err, backupErr)
	}
}

func randomBytes(n int) []byte {
	data := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // never fails
	return data
}

func TestBackupAndPassDoNotThawEachOther(t *testing.T) {
	source, target := newCopyPair(t)
	var backup sync.WaitGroup
	defer backup.Wait()
	var freezes, depth atomic.Int32
	queued := func() bool {
		source.frozen.mu.Lock()
		defer source.frozen.mu.Unlock()
		return len(source.frozen.queue) == 2
	}
	source.onFreeze = func(frozen bool) error {
		if !frozen {
			depth.Add(-1)
		} else if depth.Add(1) > 1 {
			t.Error("the instance was frozen twice")
		} else if freezes.Add(1) == 1 {
			backup.Go(func() {
				if _, err := source.call(wire.Request{Operation: wire.Backup}); err != nil {
					t.Error(err)
				}
			})
			for !queued() && !t.Failed() {
				runtime.Gosched()
			}
		}
		return nil
	}
	target.mustFollow(source, 2)
}

func TestBackupVerifiesItsSnapshotAfterThawing(t *testing.T) {
	n := newSourceNode(t, "")
	check(t, n.addData("b/big", 1)) // pushes the files before it out of the buffers
	n.onFreeze = func(frozen bool) error {
		copied, err := filepath.Glob(n.recordsDir() + "/*/2")
		if frozen || len(copied) == 0 {
			return err
		}
		return os.Remove(copied[0])
	}
	_, err := n.call(wire.Request{Operation: wire.Backup})
	expectError(t, err, "verification failed")
}

// A journal names its own volumes, so the checks of a request do not cover it.
func TestVolumeThatATaskHasUsedIsNotOpenedAsACopy(t *testing.T) {
	_, target := newCopyPair(t)
	check(t, target.store.AdvanceForTask(target.own, 3))
	used := target.own[0].Location()
	_, err := target.openCopy([]wire.Volume{{Role: used.Role, ID: used.ID}}, false)
	expectError(t, err, "a task's data")
}

func TestFullDiskIsReportedOnce(t *testing.T) {
	source, target := newCopyPair(t)
	check(t, os.WriteFile(source.path("a/big"), randomBytes(1<<20), 0o600))
	target.cfg.Reserve = 1
	_, err := target.follow(source, 2)
	if strings.Count(fmt.Sprint(err), errNoHeadroom.Error()) != 1 {
		t.Errorf("got %q", err)
	}
}
