package e2e

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"muster/deploy/e2e/cluster"
	"muster/isolate/isolatetest"
)

// `muster dev` starts a whole cluster. The test uses its own network namespace because the addresses may be in use on
// this machine.
func TestDevelopmentCluster(t *testing.T) {
	isolatetest.NeedRoot(t)
	ownNetwork(t)
	dir := t.TempDir()
	var seen string
	for _, user := range []string{"alice", "bob"} { // the second run resumes the cluster, which then has a user
		dev := begin(t, "dev", "--nodes", "2", "--dir", dir)
		await(t, "both nodes to start", func() bool {
			select {
			case <-dev.done:
				t.Fatalf("muster dev exited early: %s%s", dev.out.String(), dev.err.String())
			default:
			}
			return strings.Contains(dev.out.String(), "127.0.0.2:5050") && strings.Contains(dev.out.String(), "Ctrl-C")
		})
		var view struct {
			Cluster string `json:"cluster_id"`
			Nodes   []struct{ Name string }
		}
		parse(t, output(t, "nodes", "-o", "json"), &view)
		if len(view.Nodes) != 2 || seen != "" && seen != view.Cluster {
			t.Errorf("%+v, was %s", view, seen)
		}
		seen = view.Cluster
		if out := output(t, "run", "--follow", "--api", "127.0.0.2:5050", "--", "echo", "hello"); string(out) != "hello\n" {
			t.Errorf("run: %q", out)
		}
		output(t, "run", "--api", "127.0.0.1:5050", "--", "true")
		if _, err := command("dev", "--nodes", "1"); err == nil || !strings.Contains(err.Error(), "127.0.0.1:5050 is in use") {
			t.Errorf("second muster dev: got %v, want an address-in-use error", err)
		}
		left := begin(t, "run", "--shell", "--", "echo up; sleep 1000")
		await(t, "a long-running task", func() bool { return strings.Contains(left.err.String(), "RUNNING") })
		output(t, "user", "add", user, "--role", "admin", "--force")
		if err := dev.cmd.Process.Signal(unix.SIGINT); err != nil {
			t.Fatal(err)
		}
		if code := dev.exit(); code != 0 {
			t.Errorf("exit code %d: %s%s", code, dev.out.String(), dev.err.String())
		}
		if found := referencesTo(dir); len(found) > 0 {
			t.Errorf("muster dev did not clean up after exiting: %v", found)
		}
		if err := left.cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := command("dev", "--nodes", "0"); err == nil || !strings.Contains(err.Error(), "must be between") {
		t.Errorf("invalid node count: got %v, want a range error", err)
	}
}

func TestDevClusterIsReadyWithThreeVoters(t *testing.T) {
	isolatetest.NeedRoot(t)
	ownNetwork(t)
	dev := begin(t, "dev", "--nodes", "3", "--dir", t.TempDir())
	await(t, "the cluster to be ready", func() bool { return strings.Contains(dev.out.String(), "Ctrl-C") })
	var members cluster.Members
	if parse(t, output(t, "nodes", "-o", "json"), &members); len(members.Voters()) != 3 {
		t.Errorf("muster dev reported ready with voters %v, want 3 voters", members.Voters())
	}
	if err := dev.cmd.Process.Signal(unix.SIGINT); err != nil {
		t.Fatal(err)
	}
	if code := dev.exit(); code != 0 {
		t.Errorf("exit code %d: %s%s", code, dev.out.String(), dev.err.String())
	}
}

func output(t *testing.T, args ...string) []byte {
	t.Helper()
	out, err := command(args...)
	if err != nil {
		t.Fatalf("muster %s: %v", strings.Join(args, " "), err)
	}
	return out
}

// referencesTo lists the processes and mounts that refer to a directory.
func referencesTo(dir string) (found []string) {
	processes, _ := filepath.Glob("/proc/[0-9]*/cmdline") // processes may exit concurrently
	for _, p := range processes {
		if text, err := os.ReadFile(p); err == nil && strings.Contains(string(text), dir) {
			found = append(found, strings.ReplaceAll(string(text), "\x00", " "))
		}
	}
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err == nil && strings.Contains(string(mounts), dir) {
		found = append(found, "a mount")
	}
	return found
}

// ownNetwork moves the calling goroutine's thread into a new network namespace. Processes that the goroutine starts
// inherit the namespace. The thread exits when the test ends.
func ownNetwork(t *testing.T) {
	t.Helper()
	runtime.LockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatalf("network namespace: %v", err)
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	lo, err := unix.NewIfreq("lo")
	if err != nil {
		t.Fatal(err)
	}
	lo.SetUint16(unix.IFF_UP)
	if err := unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, lo); err != nil {
		t.Fatalf("loopback: %v", err)
	}
}
