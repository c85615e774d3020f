package netns_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
	"muster/isolate/network/netns"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func links(t *testing.T) []string {
	t.Helper()
	all, err := netlink.LinkList()
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, l := range all {
		names = append(names, l.Attrs().Name)
	}
	return names
}

func TestNamespacePersistsUntilReleased(t *testing.T) {
	isolatetest.NeedRoot(t)
	path := filepath.Join(t.TempDir(), "ns")
	before := links(t)
	err := netns.Create(path, func() error {
		return netlink.LinkAdd(&netlink.Bridge{Name: "inside"})
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = netns.Release(path) }) // in case the test fails early
	if !netns.Mounted(path) {
		t.Error("the namespace is not mounted")
	}
	if after := links(t); len(after) != len(before) {
		t.Errorf("expected the calling thread to stay in its network namespace, but it now sees the devices %v", after)
	}
	if err := netns.Do(path, func() error { _, err := netlink.LinkByName("inside"); return err }); err != nil {
		t.Error(err)
	}
	if err := netns.Create(path, nil); !errors.Is(err, os.ErrExist) {
		t.Errorf("second Create() returned %v, want ErrExist", err)
	}
	for range 2 {
		if err := netns.Release(path); err != nil {
			t.Error(err)
		}
	}
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the namespace file was left behind: %v", err)
	}
}

func TestFailedSetupLeavesNoNamespace(t *testing.T) {
	isolatetest.NeedRoot(t)
	path := filepath.Join(t.TempDir(), "ns")
	broken := errors.New("broken")
	if err := netns.Create(path, func() error { return broken }); !errors.Is(err, broken) {
		t.Errorf("made: %v", err)
	}
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the namespace file was left behind: %v", err)
	}
}

func TestAloneIsExclusive(t *testing.T) {
	isolatetest.NeedRoot(t)
	unlock, err := netns.Lock()
	if err != nil {
		t.Fatal(err)
	}
	second := make(chan func())
	go func() {
		unlock, err := netns.Lock()
		if err != nil {
			t.Error(err)
		}
		second <- unlock
	}()
	select {
	case <-second:
		t.Fatal("a second caller acquired the lock while the first still holds it")
	default:
	}
	unlock()
	(<-second)()
}

// Any task on the host network can open the network namespace's own file, so that file must not be used as the lock.
func TestTaskCannotHoldNamespaceLock(t *testing.T) {
	isolatetest.NeedRoot(t)
	theirs, err := os.Open("/proc/self/ns/net")
	if err != nil {
		t.Fatal(err)
	}
	defer theirs.Close()
	if err := unix.Flock(int(theirs.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		t.Fatal(err)
	}
	ours := make(chan error, 1)
	go func() {
		unlock, err := netns.Lock()
		if err == nil {
			unlock()
		}
		ours <- err
	}()
	select {
	case err := <-ours:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(time.Minute):
		t.Error("timed out acquiring the lock, which a task must not be able to block")
		theirs.Close()
		<-ours
	}
}

func TestEachNamespaceHasItsOwnLock(t *testing.T) {
	isolatetest.NeedRoot(t)
	unlock, err := netns.Lock()
	if err != nil {
		t.Fatal(err)
	}
	defer unlock()
	path := filepath.Join(t.TempDir(), "ns")
	if err := netns.Create(path, func() error {
		unlock, err := netns.Lock()
		if err == nil {
			unlock()
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	if err := netns.Release(path); err != nil {
		t.Error(err)
	}
}
