package isolatetest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// MemoryDir is like t.TempDir, but uses /dev/shm if that has at least 1 GiB free. It is for tests in virtual time, which
// otherwise spend most of their real time in fsync.
func MemoryDir(t testing.TB) string {
	t.Helper()
	const memory = "/dev/shm"
	var stat unix.Statfs_t
	if unix.Access(memory, unix.W_OK) != nil || unix.Statfs(memory, &stat) != nil || stat.Bavail*uint64(stat.Bsize) < 1<<30 {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp(memory, "muster-test-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// SmallDisk mounts a tmpfs on dir until the test ends. options are tmpfs options, such as "size=8m,nr_inodes=200".
func SmallDisk(t testing.TB, dir, options string) {
	t.Helper()
	NeedRoot(t)
	if err := unix.Mount("muster-test", dir, "tmpfs", 0, options); err != nil {
		t.Fatalf("mount %s: %v", dir, err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Errorf("unmount %s: %v", dir, err)
		}
	})
}

// QuotaDisk puts the test's temporary directories on a new xfs or ext4 file system with project quotas. Call it before
// the first t.TempDir. It skips the test if the kernel has no quota support or mkfs is missing. The VM of `make
// test-vm` provides both.
func QuotaDisk(t testing.TB, kind string) {
	t.Helper()
	NeedRoot(t)
	_, missing := exec.LookPath("mkfs." + kind)
	SkipUnless(t, missing == nil, "mkfs."+kind)
	dir, err := os.MkdirTemp("", "muster-disk-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	image, mounted := filepath.Join(dir, "image"), filepath.Join(dir, "mounted")
	if err := os.Mkdir(mounted, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(image, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(image, 320<<20); err != nil { // minimum size for XFS; the file is mostly sparse
		t.Fatal(err)
	}
	run := func(name string, args ...string) {
		t.Helper()
		if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", name, err, out)
		}
	}
	make := []string{"-q", image}
	if kind == "ext4" {
		make = []string{"-q", "-O", "quota,project", "-E", "quotatype=prjquota", image}
	}
	run("mkfs."+kind, make...)
	mount := func(options string) ([]byte, error) {
		return exec.Command("mount", "-t", kind, "-o", options, image, mounted).CombinedOutput()
	}
	out, err := mount("loop,prjquota")
	t.Cleanup(func() { run("umount", mounted) })
	if err != nil {
		if more, err := mount("loop,ro"); err != nil {
			t.Fatalf("mount: %v\n%s%s", err, out, more)
		}
		SkipUnless(t, false, "a kernel that enforces quotas on "+kind)
	}
	t.Setenv("TMPDIR", mounted)
}
