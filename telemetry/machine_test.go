package telemetry

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestMachineIsReadFromProc(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := readMachine(dir, nil); err == nil {
		t.Error("reading a machine without /proc succeeded")
	}
	write("stat", "cpu  100 20 30 5000 400 5 6 700 50 0\ncpu0 60 0 0 9 0 0 0 0\ncpu1 1 0 0 9 0 0 0 0\ncpu63 30 0 4 9 0 0 0 0\nintr 7 0\n")
	write("meminfo", "MemTotal:  2048 kB\nMemFree: 1 kB\nMemAvailable: 1024 kB\nHugePages_Total: 0\n")
	m, err := readMachine(dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	if want := 1610 * time.Millisecond; m.Busy != want || m.MemTotal != 2<<20 || m.MemAvailable != 1<<20 || m.CPUs != 3 {
		t.Errorf("%+v, want %v busy", m, want)
	}
	if m, err := readMachine(dir, []int{1, 2, 63}); err != nil || m.CPUs != 2 || m.Busy != 350*time.Millisecond {
		t.Errorf("readMachine() for a subset of CPUs = %+v, %v; want 2 CPUs and 350ms busy", m, err)
	}
	for _, text := range []string{"", "cpu 1 2\n", "cpu a b c d e f g h\n"} {
		write("stat", text)
		if _, err := readMachine(dir, nil); err == nil {
			t.Errorf("readMachine accepted the invalid CPU times %q", text)
		}
	}
	if m, err := ReadMachine(nil); err != nil || m.Busy == 0 {
		t.Errorf("failed to read this machine: %+v, %v", m, err)
	}
}

func TestCPUsIgnoresDaemonAffinity(t *testing.T) {
	runtime.LockOSThread() // never unlocked, so the thread exits with the test
	var one, after unix.CPUSet
	all, err := CPUs()
	machine, merr := ReadMachine(nil)
	if err != nil || merr != nil || len(all) < runtime.NumCPU() || len(all) > machine.CPUs {
		t.Fatalf("%v, %v, of %d, %v", all, err, machine.CPUs, merr)
	}
	one.Set(all[0])
	if err := unix.SchedSetaffinity(0, &one); err != nil {
		t.Fatal(err)
	}
	if got, err := CPUs(); err != nil || !slices.Equal(got, all) {
		t.Errorf("CPUs() on a thread pinned to one CPU = %v, %v; want %v", got, err, all)
	}
	if err := unix.SchedGetaffinity(0, &after); err != nil || after != one {
		t.Errorf("CPUs() changed the thread's CPU affinity to %v (error: %v)", after, err)
	}
}
