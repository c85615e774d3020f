package machine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"muster/cmd/muster/embedded"
	"muster/isolate"
	"muster/isolate/runc"
	"muster/isolate/runc/state"
	"muster/node/config"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// CheckFilesystem returns a problem and a suggested fix if the file system of dir cannot hold working sandboxes and
// images.
func CheckFilesystem(dir string) (what, do string) {
	var s unix.Statfs_t
	switch err := unix.Statfs(dir, &s); {
	case err != nil:
		return "", ""
	case s.Type == unix.OVERLAYFS_SUPER_MAGIC:
		return dir + " is on overlayfs, as in a container without a volume, so the kernel cannot mount images there",
			"set dir to a directory on another file system; if muster runs in a container, use a volume"
	case s.Flags&unix.ST_NOEXEC != 0:
		return dir + " is mounted noexec, so tasks cannot execute files in their sandboxes", "mount it without noexec"
	}
	return "", ""
}

// CheckCanRunTasks checks that this machine can run tasks. It runs two test containers under the node's directory and
// removes them. One starts from an image, and the other runs a binary from its sandbox. The first result describes the
// outcome. If err is not nil, real tasks will fail too, and the second result suggests a fix if one is known.
func CheckCanRunTasks(ctx context.Context, cfg config.Config) (what, do string, err error) {
	faults := runc.ProbeKernel()
	if os.Geteuid() == 0 { // the privileges of another user say nothing about the daemon's
		faults = CheckRequirements(cfg)
	}
	for _, m := range faults {
		what, do = what+"; "+m.Cause, do+"; "+m.Remedy
	}
	if what != "" {
		what = "this node cannot run tasks: " + strings.TrimPrefix(what, "; ")
		return what, strings.TrimPrefix(do, "; "), errors.New(what)
	}
	program, err := embedded.Shim()
	if err != nil || program == nil || os.Geteuid() != 0 {
		return "skipped: this check requires root and a muster binary built with `make`", "", nil
	}
	home := cfg.Dir
	for home != "/" {
		if _, err := os.Stat(home); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		home = filepath.Dir(home) // the directory is created on demand, so use its parent
	}
	if err := tryIn(ctx, cfg, home, program); err != nil {
		if what, do := CheckFilesystem(home); what != "" {
			return what, do, err
		}
		return "tasks will fail: " + err.Error(), "", err
	}
	return "ran two test containers, with and without an image", "", nil
}

func tryIn(ctx context.Context, cfg config.Config, home string, program io.ReaderAt) (err error) {
	if cfg.Dir, err = os.MkdirTemp(home, ".trial-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(cfg.Dir)) }()
	if err := os.Chmod(cfg.Dir, 0o755); err != nil {
		return err
	}
	sandbox, layer, scratch := filepath.Join(cfg.Dir, "sandbox"), filepath.Join(cfg.Dir, "layer"), filepath.Join(cfg.Dir, "scratch")
	for _, dir := range []string{sandbox, layer, scratch} {
		if err := os.Mkdir(dir, 0o755); err != nil {
			return err
		}
	}
	for _, dir := range []string{sandbox, layer} {
		if err := install(filepath.Join(dir, state.Name), program); err != nil {
			return err
		}
	}
	c, err := driverConfig(cfg, program)
	if err != nil {
		return err
	}
	driver, err := runc.New(c, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, driver.Close()) }()
	resources, err := resource.Parse("cpus:0.1;mem:32")
	if err != nil {
		return err
	}
	// The IDs name cgroups below the daemon's, so concurrent checks need different ones.
	id := isolate.ID(strings.TrimPrefix(filepath.Base(cfg.Dir), "."))
	spec := isolate.Spec{ID: id + "-image", Sandbox: sandbox, Resources: resources, Command: noopCommand("/" + state.Name), Root: &isolate.Root{Layers: []string{layer}, Scratch: scratch}}
	if err := try(ctx, driver, spec); err != nil {
		return fmt.Errorf("failed to run a container from an image: %w", err)
	}
	spec.ID, spec.Command, spec.Root = id+"-sandbox", noopCommand(isolate.SandboxPath+"/"+state.Name), nil
	if err := try(ctx, driver, spec); err != nil {
		return fmt.Errorf("failed to run a binary from a sandbox: %w", err)
	}
	return nil
}

// install writes the shim binary to path. The shim serves as the test container's program, because it is statically
// linked and has a no-op mode.
func install(path string, program io.ReaderAt) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o755)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, io.NewSectionReader(program, 0, math.MaxInt64))
	return errors.Join(err, f.Close())
}

func noopCommand(program string) *mesos.CommandInfo {
	return &mesos.CommandInfo{Shell: new(false), Value: &program, Arguments: []string{state.Name, "nothing"}}
}

func try(ctx context.Context, driver *runc.Driver, spec isolate.Spec) error {
	_, err := driver.Start(ctx, spec)
	var exit isolate.Exit
	if err == nil {
		exit, err = driver.Wait(ctx, spec.ID)
	}
	if err == nil && (exit.Code != 0 || exit.Signal != 0 || exit.Lost) {
		err = fmt.Errorf("exited with code %d, signal %d %s", exit.Code, exit.Signal, exit.Message)
	}
	if gone := driver.Destroy(context.WithoutCancel(ctx), spec.ID); !errors.Is(gone, isolate.ErrUnknownContainer) {
		err = errors.Join(err, gone)
	}
	return err
}
