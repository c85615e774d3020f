//go:build cgo

package shim

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
	"muster/isolate/runc/state"
)

// stageInNamespace builds a task's root in a temporary mount namespace. It returns the real path of the directory that
// libcontainer would mount on /dev.
func stageInNamespace(t *testing.T, task *state.Task, inspect ...func(root string)) (dev string, err error) {
	isolatetest.Need(t, unix.CAP_SYS_ADMIN, unix.CAP_MKNOD)
	unshared := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread is discarded
		if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
			unshared <- err
			return
		}
		var root string
		if root, err = stage(task, nil); err == nil {
			dev, err = filepath.EvalSymlinks(filepath.Join(root, "dev"))
			for _, f := range inspect {
				f(root)
			}
		}
		err = errors.Join(err, unstage(task))
		unshared <- nil
	}()
	if err := <-unshared; err != nil {
		t.Fatalf("create a mount namespace: %v", err)
	}
	return dev, err
}

func TestSymlinkCannotRedirectMountToRootOrDev(t *testing.T) {
	for _, c := range []struct {
		name, link       string
		sandbox, allowed bool
	}{
		{name: "volume on root", link: "/"},
		{name: "volume on dev", link: "/dev"},
		{name: "sandbox on root", link: "..", sandbox: true},
		{name: "volume below dev", link: "/dev/pts"},
		{name: "volume on sys", link: "/sys"},
		{name: "volume below sys", link: "sys/fs/cgroup"},
		{name: "volume on proc", link: "/proc"},
		{name: "sandbox on proc", link: "/proc", sandbox: true},
		{name: "volume with a similar name", link: "/system", allowed: true},
		{name: "volume on shm", link: "/dev/shm", allowed: true},
		{name: "volume elsewhere", link: "/etc", allowed: true},
		{name: "sandbox elsewhere", link: "/srv", sandbox: true, allowed: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			layer, source, outside := t.TempDir(), t.TempDir(), t.TempDir()
			if err := errors.Join(os.Symlink(c.link, layer+"/data"), os.Symlink(outside, source+"/dev")); err != nil {
				t.Fatal(err)
			}
			task := &state.Task{Stage: t.TempDir(), Root: &state.Root{Layers: []string{layer}}}
			task.Root.Scratch = task.Stage // a tmpfs, so that the test also works on overlayfs
			if mounts := []state.Mount{{Source: source, Target: "/data", Write: true}}; c.sandbox {
				task.Mounts = mounts
			} else {
				task.Last = mounts
			}
			switch dev, err := stageInNamespace(t, task); {
			case dev == outside:
				t.Errorf("the container would get the host directory %s", dev)
			case c.allowed && err != nil:
				t.Error(err)
			case !c.allowed && (err == nil || !strings.Contains(err.Error(), "reserved for the container")):
				t.Errorf("got error %v, want a rejected mount point", err)
			}
		})
	}
}

func TestSandboxSymlinkCannotRedirectVolumeWithoutImage(t *testing.T) {
	for link, allowed := range map[string]bool{"/": false, "/srv": true} {
		sandbox := t.TempDir()
		if err := os.Symlink(link, sandbox+"/link"); err != nil {
			t.Fatal(err)
		}
		_, err := stageInNamespace(t, &state.Task{
			Stage: t.TempDir(), Sandbox: sandbox,
			Inside: []state.Mount{{Source: t.TempDir(), Target: "data"}},
			Mounts: []state.Mount{{Source: sandbox, Target: "/sandbox"}},
			Last:   []state.Mount{{Source: t.TempDir(), Target: "/sandbox/link"}},
		})
		if allowed != (err == nil) || err != nil && !strings.Contains(err.Error(), "reserved for the container") {
			t.Errorf("link to %s: got error %v", link, err)
		}
	}
}

func TestHiddenPathsAreMaskedWhenVolumeCoversItsOwnSymlink(t *testing.T) {
	layer, source := t.TempDir(), t.TempDir()
	if err := errors.Join(
		os.Mkdir(layer+"/real", 0o755), os.Symlink("/real", layer+"/real/link"), os.Symlink("/real/link", layer+"/data"),
		os.WriteFile(source+"/key", []byte("secret"), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	task := &state.Task{
		Stage: t.TempDir(), Root: &state.Root{Layers: []string{layer}}, Hidden: []string{source + "/key"},
		Last: []state.Mount{{Source: source, Within: source, Target: "/data"}},
	}
	task.Root.Scratch = task.Stage
	if _, err := stageInNamespace(t, task, func(root string) {
		if body, err := os.ReadFile(root + "/real/key"); err != nil || len(body) > 0 {
			t.Errorf("the hidden file contains %q (error %v), want it empty", body, err)
		}
	}); err != nil {
		t.Fatal(err)
	}
}

func TestVolumeInitializationRejectsFIFOInImage(t *testing.T) {
	s := stager{root: t.TempDir()}
	if err := unix.Mkfifo(s.root+"/data", 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := s.imageDir(&state.Task{Root: new(state.Root)}, state.Mount{Target: "/data", CopyImage: true})
	if !errors.Is(err, unix.ENOTDIR) {
		t.Errorf("got error %v, want %v", err, unix.ENOTDIR)
	}
}

func TestSymlinkCannotRedirectEtcFileOntoDevice(t *testing.T) {
	layer, source := t.TempDir(), t.TempDir()+"/hosts"
	if err := errors.Join(touch(source), os.Mkdir(layer+"/etc", 0o755), os.Symlink("/dev/null", layer+"/etc/hosts")); err != nil {
		t.Fatal(err)
	}
	task := &state.Task{Stage: t.TempDir(), Files: []state.Mount{{Source: source, Target: "/etc/hosts"}}}
	task.Root = &state.Root{Layers: []string{layer}, Scratch: task.Stage}
	if _, err := stageInNamespace(t, task); err == nil || !strings.Contains(err.Error(), "reserved for the container") {
		t.Errorf("got error %v, want a rejected mount point", err)
	}
}
