package state

import (
	"errors"
	"os"
	"testing"
)

func TestRepairLockReplacesUnrelatedPID(t *testing.T) {
	d := Dir(t.TempDir())
	lock, err := d.Lock()
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if err := errors.Join(d.WriteStart(&StartRecord{}), WriteShimPID(lock, os.Getppid()), d.RepairLock()); err != nil {
		t.Fatal(err)
	}
	if got := d.Processes()[0]; got != os.Getpid() {
		t.Errorf("the lock names process %d, want %d", got, os.Getpid())
	}
}
