package lock

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestDirWaitsForLockOfDeadDaemon(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		childRuns, err := Dir(dir)
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		if _, err := Dir(dir); !errors.Is(err, BusyError{dir, os.Getpid()}) || time.Since(began) > 0 {
			t.Errorf("locking the directory of a running daemon returned after %v with %v, want BusyError immediately",
				time.Since(began), err)
		}
		const nobody = "2147483647" // above the kernel's maximum process ID
		if err := os.WriteFile(filepath.Join(dir, "lock"), []byte(nobody), 0o600); err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(time.Second, childRuns)
		unlock, err := Dir(dir)
		if err != nil {
			t.Fatal(err)
		}
		unlock()
	})
}
