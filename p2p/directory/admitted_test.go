package directory

import (
	"testing"
	"time"
)

func TestAdmittedNodesCountOnceUntilTheyExpire(t *testing.T) {
	now := time.Unix(10000, 0)
	d := New("me", time.Second)
	d.RecordAdmission("a", now)
	d.RecordAdmission("a", now)
	d.RecordAdmission("b", now)
	d.MarkConnected("a", now)
	d.RecordAdmission("a", now)
	if d.UpdateLiveness(now); d.Size() != 2 {
		t.Errorf("size = %d, want 2", d.Size())
	}
	if d.UpdateLiveness(now.Add(admittedFor + time.Second)); d.Size() != 1 {
		t.Errorf("Size() = %d after admitted node b failed to start in time, want 1", d.Size())
	}
}

func TestJoinedNodeStartsWithTheClusterSize(t *testing.T) {
	dir := t.TempDir()
	if err := SaveJoined(dir, "", nil, 500); err != nil {
		t.Fatal(err)
	}
	d := New("me", time.Second)
	if _, err := d.Restore(dir); err != nil || d.Size() != 500 {
		t.Errorf("size = %d (%v), want 500", d.Size(), err)
	}
}
