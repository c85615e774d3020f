package ports_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"go.uber.org/goleak"

	"muster/isolate/isolatetest"
	"muster/isolate/network/ports"
)

func TestMain(m *testing.M) {
	if port := os.Getenv("LISTEN"); port != "" {
		l, err := net.Listen("tcp", ":"+port)
		fmt.Println(err)
		io.Copy(io.Discard, os.Stdin) // block until the test kills this process
		l.Close()
	}
	goleak.VerifyTestMain(m)
}

func unified(t *testing.T) string {
	t.Helper()
	for _, root := range []string{"/sys/fs/cgroup/unified", "/sys/fs/cgroup"} {
		if _, err := os.Stat(filepath.Join(root, "cgroup.controllers")); err == nil {
			return root
		}
	}
	t.Fatal("this test requires cgroup v2")
	return ""
}

func TestListeningGroupsPortsByCgroup(t *testing.T) {
	isolatetest.NeedRoot(t)
	outer, err := os.MkdirTemp(unified(t), "muster-probe-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.Remove(outer) })
	inner := filepath.Join(outer, "nested")
	if err := os.Mkdir(inner, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.Remove(inner) })
	at, err := os.Open(inner)
	if err != nil {
		t.Fatal(err)
	}
	defer at.Close()
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = []string{"LISTEN=31999"}
	cmd.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: int(at.Fd()), Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	in, err := cmd.StdinPipe()
	if err == nil {
		defer in.Close()
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	var printed string
	if _, err := fmt.Fscan(out, &printed); err != nil || printed != "<nil>" {
		t.Fatalf("%q, %v", printed, err)
	}
	found, err := ports.Listening()
	if err != nil {
		t.Fatal(err)
	}
	inodes, err := ports.CgroupIDs(outer)
	if err != nil || len(inodes) != 2 {
		t.Fatalf("cgroups %v, %v", inodes, err)
	}
	var all []uint16
	for _, i := range inodes {
		all = append(all, found[i]...)
	}
	if !slices.Equal(all, []uint16{31999}) {
		t.Errorf("unexpected ports %v for cgroups %v", all, inodes)
	}
}

func TestCgroupsOfMissingDirectoryIsEmpty(t *testing.T) {
	if inodes, err := ports.CgroupIDs("/sys/fs/cgroup/muster-none"); err != nil || len(inodes) != 0 {
		t.Errorf("%v, %v", inodes, err)
	}
}

func BenchmarkListening(b *testing.B) {
	for range 200 {
		l, err := net.Listen("tcp4", "127.0.0.1:0")
		if err != nil {
			b.Fatal(err)
		}
		defer l.Close()
	}
	for b.Loop() {
		if _, err := ports.Listening(); err != nil {
			b.Fatal(err)
		}
	}
}
