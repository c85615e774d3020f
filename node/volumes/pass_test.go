package volumes

import (
	"bytes"
	"errors"
	"io"
	"os"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"muster/isolate/isolatetest"
	"muster/node/agent/volume"
	"muster/node/volumes/archive"
	"muster/node/volumes/mirror"
	"muster/node/volumes/wire"
)

func (n *copyNode) writeAt(name, text string, offset int64) error {
	f, err := os.OpenFile(n.path(name), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte(text), offset)
	return errors.Join(err, f.Close())
}

func (n *copyNode) read(name string) []byte {
	n.t.Helper()
	data, err := os.ReadFile(n.path(name))
	check(n.t, err)
	return data
}

// damage changes a byte of a file, and keeps its size and modification time.
func (n *copyNode) damage(name string, offset int64) {
	n.t.Helper()
	info, err := os.Stat(n.path(name))
	check(n.t, err)
	check(n.t, errors.Join(n.writeAt(name, "!", offset), os.Chtimes(n.path(name), time.Time{}, info.ModTime())))
}

// interruptTwice sends 16 MiB of changes in a pass that breaks twice, while the source keeps changing and both nodes
// restart. It returns the traffic in both directions, relative to the changes.
func interruptTwice(t testing.TB) float64 {
	const size = 16 << 20
	source, target := newSourceNode(t, t.TempDir()), newCopyNode(t, t.TempDir())
	target.mustFollow(source, 1)
	check(t, source.addData("a/big", size>>20))
	var traffic int64
	for n := range int64(2) {
		target.cutAfter = size * 2 / 5
		_, err := target.follow(source, 2)
		expectError(t, err, "closed")
		traffic += target.traffic.Load()
		check(t, errors.Join(source.writeAt("a/big", "changed", n<<20), source.write("second")))
		source.restart()
		target.restart()
		_, err = target.call(wire.Request{Operation: wire.Backup, FromCopy: true})
		check(t, err)
	}
	target.cutAfter = 0
	target.mustFollow(source, 3)
	if target.expectSettled(3, "second"); !bytes.Equal(target.read("a/big"), source.read("a/big")) {
		t.Error("the copy differs from its source")
	}
	return float64(traffic+target.traffic.Load()) / size
}

func TestInterruptedPassResumes(t *testing.T) {
	if ratio := interruptTwice(t); ratio > 1.3 {
		t.Errorf("the passes have sent %.2f times the changes", ratio)
	}
}

func TestDamagedCopyIsDetectedWithoutItsSourceAndRepaired(t *testing.T) {
	verify := wire.Request{Operation: wire.VerifyCopy}
	for name, use := range map[string]wire.Request{
		"verify": verify, "backup": {Operation: wire.Backup, FromCopy: true}, "snapshot": {Operation: wire.Backup},
	} {
		t.Run(name, func(t *testing.T) {
			source, target := newCopyPair(t)
			check(t, source.writeAt("a/sparse", "data", 5<<20))
			if result := target.mustFollow(source, 2); result.Verified.Unix() != 1 || result.Repaired {
				t.Errorf("got %+v, want the verification of the first pass", result)
			}
			for _, offset := range []int64{5 << 20, 100} { // data, and a hole
				_, err := target.call(use)
				check(t, err)
				target.damage("a/sparse", offset)
				target.restart()
				var written bytes.Buffer
				response, done := target.open(use)
				_, err = response.Await(nil, &written)
				done()
				if failure, ok := errors.AsType[*wire.Error](err); !ok || !failure.Damaged {
					t.Fatalf("got error %v, want a damaged copy", err)
				}
				if _, err := archive.Verify(&written); err == nil {
					t.Error("the archive of the damaged copy is valid")
				}
				result, err := target.call(wire.Request{Operation: wire.Settle})
				if check(t, err); !result.Damaged || !result.Verified.IsZero() {
					t.Errorf("got %+v, want a damaged copy", result)
				}
				if result = target.mustFollow(source, 3); !result.Repaired || result.Verified.Unix() != 3 {
					t.Errorf("got %+v, want a repair", result)
				}
			}
			result, err := target.call(verify)
			if check(t, err); result.Time.Unix() != 3 || result.Verified.Unix() <= 3 || result.Damaged {
				t.Errorf("got %+v, want a new verification", result)
			}
		})
	}
}

func TestComparisonReportsTheDamageThatItRepairs(t *testing.T) {
	source, target := newCopyPair(t)
	for _, damaged := range []bool{false, true} {
		if source.restart(); damaged {
			target.damage("b/1", 0)
		}
		if result := target.mustFollow(source, 2); result.Repaired != damaged {
			t.Errorf("got %+v, want repaired=%v", result, damaged)
		}
		target.expectSettled(2, "second")
	}
}

func TestCopyOfAnEarlierReleaseGetsVerified(t *testing.T) {
	source, target := newCopyPair(t)
	set, err := target.openCopy(copyVolumes, false)
	check(t, err)
	defer set.close()
	check(t, set.update(func(_ int, state *volume.Copy) { state.Content, state.Verified = 0, time.Time{} }))
	result, err := target.call(wire.Request{Operation: wire.VerifyCopy})
	if check(t, err); !result.Verified.IsZero() {
		t.Error("a copy without a digest counts as verified")
	}
	target.mustFollow(source, 2)
	if result := target.mustFollow(source, 3); result.Verified.Unix() != 3 || result.Repaired {
		t.Errorf("got %+v, want a verification", result)
	}
}

func TestFirstPassReadsTheCopyBack(t *testing.T) {
	source, target := newSourceNode(t, ""), newCopyNode(t, "")
	check(t, source.addData("b/big", 1)) // pushes the files before it out of the buffers
	source.onFreeze = func(bool) error { return target.writeAt("a/1", "!", 0) }
	_, err := target.follow(source, 1)
	expectError(t, err, "verification failed")
	_, err = target.call(wire.Request{Operation: wire.VerifyCopy})
	expectError(t, err, "no complete pass")
}

func (n *copyNode) spacing() wire.Spacing {
	n.t.Helper()
	result, err := n.call(wire.Request{Operation: wire.Publish})
	check(n.t, err)
	return result.Spacing
}

func TestOnlyLargeFreezesSpaceThePassesEvenIfTheyFail(t *testing.T) {
	dir := t.TempDir()
	isolatetest.SmallDisk(t, dir, "size=100m")
	source, target := newSourceNode(t, dir), newCopyNode(t, t.TempDir())
	if target.mustFollow(source, 1); source.spacing() != (wire.Spacing{}) {
		t.Errorf("got %+v for a small volume", source.spacing())
	}
	check(t, source.addData("a/big", smallFreeze>>20))
	source.onFreeze = func(bool) error { target.pid.Store(1); return nil }
	_, err := target.follow(source, 2)
	expectError(t, err, "still uses")
	if s := source.spacing(); s.Frozen == 0 || s.Interval != 50*s.Frozen || s.Remaining > s.Interval || !s.CannotClone {
		t.Errorf("got %+v, want fifty times the freeze", s)
	}
}

func TestRequestedPassDoesNotShortenTheSpacing(t *testing.T) {
	var p passSpacing
	began, large := time.Unix(1000, 0), mirror.FrozenWork{Total: smallFreeze}
	p.record(began, 2*time.Second, large)
	p.record(began.Add(time.Second), time.Second, large)
	if got := p.next.Sub(began); got != 100*time.Second {
		t.Errorf("the next pass is due after %v, want 100 s", got)
	}
}

func TestLargeFilesAreClonedDuringTheFreezeAndReadAfterIt_Long(t *testing.T) {
	source, target := newSourceNode(t, isolatetest.CloningDisk(t, "400M")), newCopyNode(t, t.TempDir())
	check(t, source.addData("a/big", smallFreeze>>20))
	source.onFreeze = func(frozen bool) error {
		if frozen {
			return source.writeAt("a/big", "frozen", 0)
		}
		return source.writeAt("a/big", "thawed", 0)
	}
	target.mustFollow(source, 1)
	if s := source.spacing(); s.Frozen == 0 || s.CannotClone || !bytes.HasPrefix(target.read("a/big"), []byte("frozen")) {
		t.Errorf("got %+v and %q", s, target.read("a/big")[:6])
	}

	var written bytes.Buffer
	response, done := source.open(wire.Request{Operation: wire.Backup})
	_, err := response.Await(nil, &written)
	done()
	check(t, err)
	plain, err := zstd.NewReader(&written)
	check(t, err)
	defer plain.Close()
	head, err := io.ReadAll(io.LimitReader(plain, 1<<20))
	if check(t, err); !bytes.Contains(head, []byte("frozen")) {
		t.Error("the backup lacks the data of the freeze")
	}

	source.cfg.Reserve = 1
	if target.mustFollow(source, 2); !source.spacing().CannotClone {
		t.Error("a file was cloned on a full disk")
	}
}

func TestCopyThatHasFailedACheckIsNotVerifiedBeforeItsRepair(t *testing.T) {
	_, target := newCopyPair(t)
	set, err := target.openCopy(copyVolumes, false)
	check(t, err)
	defer set.close()
	check(t, set.markDamaged(""))
	result, err := target.call(wire.Request{Operation: wire.VerifyCopy})
	if check(t, err); !result.Verified.IsZero() || !result.Damaged {
		t.Errorf("got %+v, want a damaged copy", result)
	}
}
