package state

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestRecordsAreReadBack(t *testing.T) {
	d := Dir(filepath.Join(t.TempDir(), "c"))
	if d.Exists() {
		t.Fatal("Exists() = true before the directory was created, want false")
	}
	if s, err := d.ReadStart(); s != nil || err != nil {
		t.Fatalf("started: %v, %v", s, err)
	}
	if err := d.WriteTask(&Task{ID: "c", Args: []string{"a", ""}, Limits: Limits{Memory: 1 << 40}}); err != nil {
		t.Fatal(err)
	}
	task, err := d.ReadTask()
	if err != nil || !d.Exists() || task.Version != Version || len(task.Args) != 2 || task.Limits.Memory != 1<<40 {
		t.Fatalf("task %+v, %v", task, err)
	}
	at := time.Unix(1, 2)
	if err := d.WriteStart(&StartRecord{PID: 7, Cgroups: map[string]string{"": "/x"}, At: at}); err != nil {
		t.Fatal(err)
	}
	if s, err := d.ReadStart(); err != nil || s.PID != 7 || !s.At.Equal(at) || s.Cgroups[""] != "/x" {
		t.Fatalf("started %+v, %v", s, err)
	}
	if err := d.WriteExit(&ExitRecord{Code: 3, OOM: true, At: at}); err != nil {
		t.Fatal(err)
	}
	if e, err := d.ReadExit(); err != nil || e.Code != 3 || !e.OOM {
		t.Fatalf("ended %+v, %v", e, err)
	}
}

// A driver must work with the shims of other releases. testdata/v1 was written by the first version, and fields from
// later versions are ignored.
func TestRecordsOfOtherVersionsAreRead(t *testing.T) {
	for _, added := range []string{"", `,"Version":2,"Added":{"by":"a later version"}`} {
		d := Dir(t.TempDir())
		for _, name := range []string{"task.json", "start.json", "exit.json"} {
			body, err := os.ReadFile(filepath.Join("testdata", "v1", name))
			if err != nil {
				t.Fatal(err)
			}
			body = append(bytes.TrimSuffix(bytes.TrimSpace(body), []byte("}")), added+"}"...)
			if err := os.WriteFile(d.path(name), body, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		task, err := d.ReadTask()
		if err != nil || task.ID != "pod.c" || task.Cgroup != "/muster/pod/c" || task.Parent.ID != "pod" || task.Parent.PID != 11 || !task.Debug ||
			task.Limits.CPUShares != 102 || task.Limits.Memory != 32<<20 || string(task.Networks) != "n" || task.Sandbox != "/sandbox" {
			t.Errorf("task %+v, %v", task, err)
		}
		started, err := d.ReadStart()
		if err != nil || started.PID != 7 || started.StartTime != 99 || started.Cgroups["memory"] != "/sys/fs/cgroup/memory/muster/c" || started.At.Unix() != 1 {
			t.Errorf("started %+v, %v", started, err)
		}
		ended, err := d.ReadExit()
		if err != nil || ended.Code != 3 || ended.Signal != 9 || !ended.OOM || ended.PeakMem != 5 || ended.Failed != "f" || ended.Lost != "l" {
			t.Errorf("ended %+v, %v", ended, err)
		}
	}
}

func TestTruncatedExitRecordIsAnError(t *testing.T) {
	d := Dir(t.TempDir())
	if err := os.WriteFile(d.path("exit.json"), []byte(`{"Code":`), 0o600); err != nil {
		t.Fatal(err)
	}
	if e, err := d.ReadExit(); e != nil || err == nil {
		t.Fatalf("ended %v, %v", e, err)
	}
}

func TestLockIsInheritedByShim(t *testing.T) {
	d := Dir(t.TempDir())
	if shim, err := d.Shim(); shim != nil || err != nil {
		t.Fatalf("shim %v, %v", shim, err)
	}
	lock, err := d.Lock()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.Lock(); !errors.Is(err, ErrLocked) {
		t.Fatalf("second Lock: got %v, want ErrHeld", err)
	}
	// Start a child that holds the lock and writes its PID, as a shim does.
	child := exec.Command("sh", "-c", "printf $$ >&3; exec sleep 1000")
	child.ExtraFiles = []*os.File{lock}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	defer child.Wait()
	lock.Close()
	shim, err := d.Shim()
	if err != nil || shim == nil || shim.PID != child.Process.Pid {
		t.Fatalf("Shim() = %+v, %v, want PID %d", shim, err, child.Process.Pid)
	}
	defer shim.File.Close()
	if err := child.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := child.Wait(); err == nil {
		t.Fatal("the child process exited normally, want it killed")
	}
	if shim, err := d.Shim(); shim != nil || err != nil {
		t.Fatalf("Shim after the shim died: got %v, %v, want nil", shim, err)
	}
	if again, err := d.Lock(); err != nil {
		t.Fatalf("Lock after the shim died failed: %v", err)
	} else {
		again.Close()
	}
	if pids := d.Processes(); len(pids) != 0 {
		t.Errorf("Lock kept the previous holder's PID: %v", pids)
	}
}

func TestStartTimeIdentifiesProcess(t *testing.T) {
	mine, alive := StartTime(os.Getpid())
	if !alive || mine == 0 {
		t.Fatalf("StartTime() of this process = %d, %v, want a non-zero time and true", mine, alive)
	}
	if _, alive := StartTime(1 << 30); alive {
		t.Fatal("a nonexistent process is reported as alive")
	}
}

// The wall clock may change after a task has started, for example on a node without a hardware clock.
func TestBeganIsCorrectAfterClockStep(t *testing.T) {
	var up unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &up); err != nil {
		t.Fatal(err)
	}
	s := StartRecord{StartTime: uint64(time.Duration(up.Nano())/(10*time.Millisecond)) - 100, At: time.Unix(7, 0)}
	if ran := time.Since(s.ProcessStartTime()).Round(time.Second); ran != time.Second {
		t.Errorf("running time = %v, want 1s", ran)
	}
}
