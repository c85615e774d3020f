package consensus

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"muster/offers/registry"
)

// A framework that keeps overwriting a large variable must not fill the voters' disks.
func TestLogIsCompactedBySize(t *testing.T) {
	c := newCluster(t, nil)
	c.run("n1", initOp())
	l := c.leader(time.Minute)
	value := bytes.Repeat([]byte("x"), registry.MaxVariableSize/2)
	for i := range largeLog/len(value) + trailingFew {
		v := &registry.Variable{Name: new("v"), Value: value, Version: []byte(fmt.Sprint(i))}
		op := &registry.Op{Op: &registry.Op_StoreVariable{StoreVariable: &registry.StoreVariable{Variable: v, Replaces: []byte(fmt.Sprint(i - 1))}}}
		if err := propose(l, op); err != nil {
			t.Fatal(err)
		}
	}
	c.until(time.Minute, "the log to be compacted", func() bool {
		first, err := l.running.Load().store.log.FirstIndex()
		if err != nil {
			t.Fatal(err)
		}
		return first > 1
	})
}

func TestSnapshotWaitsUntilLogOutgrowsState(t *testing.T) {
	f, value := newReplica(func(uint64) {}), make([]byte, 1<<20)
	const entries = 4 * largeLog >> 20
	snapshots := 0
	for i := range 3 * entries {
		data, err := encodeOps([]*registry.Op{registry.UpdateEntriesOp(&registry.Entry{
			Store: new("s"), Key: new(fmt.Sprint(i % entries)), Value: value,
		})})
		if err != nil {
			t.Fatal(err)
		}
		f.Apply(&raft.Log{Index: uint64(i + 1), Data: data})
		if len(f.large) > 0 {
			<-f.large
			snapshots++
		}
	}
	if snapshots != 3 {
		t.Errorf("writing each entry three times caused %d snapshots, want 3", snapshots)
	}
}
