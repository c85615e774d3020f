package volumes

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/klauspost/compress/zstd"

	"muster/node/volumes/wire"
)

// In these tests, the volumes "a" and "b" belong to different instances, and have a common writer.
var onlyA, onlyB, withB = copyVolumes[:1], copyVolumes[1:], wire.Companion{Volume: copyVolumes[1]}

// countFreezes makes the node write a new version to both volumes for each freeze.
func (n *copyNode) countFreezes() {
	count := 0
	n.onFreeze = func(frozen bool) error {
		if !frozen {
			return n.write("running")
		}
		count++
		return n.write(fmt.Sprint("freeze ", count))
	}
}

// newWriteSet returns nodes after a first pass of each volume, and a common one at second 3.
func newWriteSet(t *testing.T) (source, target *copyNode) {
	source, target = newSourceNode(t, ""), newCopyNode(t, "")
	check(t, source.store.AdvanceGeneration(source.own[1], 5))
	source.countFreezes()
	_, errA := target.followSome(source, 1, onlyA)
	_, errB := target.followSome(source, 2, onlyB)
	_, err := target.followSome(source, 3, onlyA, withB)
	check(t, errors.Join(errA, errB, err))
	return source, target
}

func TestWriteSetIsCommittedTogetherDespiteCrashes(t *testing.T) {
	for _, order := range [][][]wire.Volume{{onlyA, onlyB}, {onlyB, onlyA}} {
		for step, finished := 0, false; !finished; step++ {
			source, target := newWriteSet(t)
			target.crashAt(step)
			_, err := target.followSome(source, 4, onlyA, withB)
			finished = err == nil
			target.restart()
			for n, volumes := range order { // each volume is put to use before the other is looked at
				result, err := target.call(wire.Request{Operation: wire.Settle, Volumes: volumes})
				check(t, err)
				if want := fmt.Sprint("freeze ", result.Time.Unix()); target.version() != want {
					t.Fatalf("step %d, volume %d: got %q, want %q", step, n, target.version(), want)
				}
				v, err := target.Volume(volumes[0].Role, volumes[0].ID)
				check(t, errors.Join(err, target.AdvanceVolume(v, 7)))
			}
		}
	}
}

func TestVolumeLeavesAndRejoinsItsWriteSet(t *testing.T) {
	source, target := newWriteSet(t)
	_, errA := target.followSome(source, 4, onlyA) // has a lower generation than b
	_, err := target.followSome(source, 5, onlyA, withB)
	_, errB := target.followSome(source, 6, onlyB)
	check(t, errors.Join(errA, err, errB))
	source.freezeAt("freeze 5") // the index of the set describes this state
	_, err = target.followSome(source, 7, onlyA, withB)
	check(t, err)
	target.expectSettled(7, "freeze 5")

	_, err = target.followSome(source, 8, onlyA, wire.Companion{Volume: withB.Volume, Generation: 3})
	if failure, ok := errors.AsType[*wire.Error](err); !ok || !failure.Outdated || failure.Volume != "b" {
		t.Errorf("got error %v, want one that names b as newer than expected", err)
	}
}

func TestBackupsOfOneSnapshotHaveOneFreeze(t *testing.T) {
	source := newSourceNode(t, "")
	source.countFreezes()
	held, done := source.open(wire.Request{
		Operation: wire.Snapshot, Volumes: onlyA, With: []wire.Companion{withB}, Ticket: "t",
	})
	defer done()
	_, err := held.Await(nil, nil)
	check(t, err)
	for _, volumes := range [][]wire.Volume{onlyA, onlyB} {
		var data bytes.Buffer
		response, done := source.open(wire.Request{Operation: wire.Backup, Service: "/db", Volumes: volumes, Ticket: "t"})
		_, err := response.Await(nil, &data)
		done()
		check(t, err)
		archive, err := zstd.NewReader(&data)
		check(t, err)
		content, err := io.ReadAll(archive)
		if archive.Close(); err != nil || !bytes.Contains(content, []byte("freeze 1")) {
			t.Errorf("the backup of %s is not from the first freeze: %v", volumes[0].ID, err)
		}
	}
}
