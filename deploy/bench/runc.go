package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"
)

// cpuPerContainer measures the CPU time that muster needs to run a container. That cost depends mostly on the machine.
// For comparison, it therefore also measures plain libcontainer and, if installed, runc, both before and after muster.
func cpuPerContainer(ctx context.Context, m *machine) (o outcome, err error) {
	bundle, err := newBundle(ctx)
	if err != nil {
		return o, err
	}
	defer bundle.remove()
	var bare, runc []float64
	if err := bundle.sample(ctx, &bare, &runc); err != nil {
		return o, err
	}
	ours := benchmark{dir: "./isolate/runc", name: "BenchmarkContainer", unit: "cpu-ms/op", time: "30x", count: 5}
	if o, err = ours.measure(ctx, m); err != nil {
		return o, err
	}
	if err := bundle.sample(ctx, &bare, &runc); err != nil {
		return o, err
	}
	o.reference = median(bare)
	low, high := bounds(bare)
	o.note("libcontainer by itself, measured before and after: %s (%s to %s)", quantity(median(bare), "ms"), number(low), number(high))
	if len(runc) > 0 {
		low, high = bounds(runc)
		o.note("runc: %s (%s to %s)", quantity(median(runc), "ms"), number(low), number(high))
	}
	return o, nil
}

// bundle is an OCI bundle equivalent to muster's containers: the same command, on the host network and with the host's
// binaries. It gives runc the least possible work: one `runc run` creates, starts and deletes the container, without a
// seccomp filter and with only /usr mounted. The plain libcontainer measurement uses the same root.
type bundle struct {
	dir  string
	runs bool // runc is installed
}

func newBundle(ctx context.Context) (*bundle, error) {
	dir, err := os.MkdirTemp("", "muster-bench-runc-")
	if err != nil {
		return nil, err
	}
	_, missing := exec.LookPath("runc")
	b := &bundle{dir, missing == nil}
	if err := b.fill(ctx); err != nil {
		b.remove()
		return nil, err
	}
	return b, nil
}

func (b *bundle) remove() {
	_ = os.RemoveAll(b.dir) // best effort; the directory is temporary
	for _, pattern := range []string{"/sys/fs/cgroup/muster", "/sys/fs/cgroup/*/muster"} {
		above, _ := filepath.Glob(pattern) // Glob fails only for an invalid pattern
		for _, dir := range above {
			_ = os.Remove(dir) // runc leaves the parent cgroup behind; removal fails if it is in use
		}
	}
}

// fill creates the root file system and builds the plain libcontainer program in the same way as the shim.
func (b *bundle) fill(ctx context.Context) error {
	root := filepath.Join(b.dir, "rootfs")
	if err := os.Mkdir(root, 0o755); err != nil {
		return err
	}
	var mounts []specs.Mount
	for _, name := range []string{"bin", "lib", "lib64", "usr"} { // the first three may be symlinks into /usr
		if to, err := os.Readlink("/" + name); err == nil {
			if err := os.Symlink(to, filepath.Join(root, name)); err != nil {
				return err
			}
		} else if _, err := os.Stat("/" + name); err == nil {
			mounts = append(mounts, specs.Mount{Destination: "/" + name, Source: "/" + name, Type: "none", Options: []string{"rbind", "ro"}})
		}
	}
	build := exec.CommandContext(ctx, "go", "build", "-tags", "netgo osusergo runc_nocriu", "-trimpath",
		"-ldflags", `-s -w -extldflags "-static"`, "-o", b.dir, "./isolate/runc/bare")
	build.Env = append(os.Environ(), "CGO_ENABLED=1")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build isolate/runc/bare: %w: %s", err, out)
	}
	if !b.runs {
		return nil
	}
	return b.configure(ctx, mounts)
}

// configure writes a modified version of the `runc spec` default configuration.
func (b *bundle) configure(ctx context.Context, mounts []specs.Mount) error {
	if _, err := b.runc(ctx, "spec"); err != nil {
		return err
	}
	file := filepath.Join(b.dir, "config.json")
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var spec specs.Spec
	if err := json.Unmarshal(text, &spec); err != nil {
		return fmt.Errorf("runc spec: %w", err)
	}
	spec.Process.Terminal, spec.Process.Args = false, []string{"/bin/sh", "-c", "exit 0"}
	spec.Linux.CgroupsPath = "/muster/" + filepath.Base(b.dir)
	spec.Linux.Namespaces = slices.DeleteFunc(spec.Linux.Namespaces, func(n specs.LinuxNamespace) bool { return n.Type == specs.NetworkNamespace })
	spec.Mounts = append(spec.Mounts, mounts...)
	if text, err = json.Marshal(spec); err != nil {
		return err
	}
	return os.WriteFile(file, text, 0o600)
}

// sample runs a series of containers with plain libcontainer, and another with runc if it is installed. For each
// container, it records the total CPU time of all processes in ms.
func (b *bundle) sample(ctx context.Context, bare, runc *[]float64) error {
	out, err := exec.CommandContext(ctx, filepath.Join(b.dir, "bare"), b.dir).CombinedOutput()
	if err != nil {
		return fmt.Errorf("failed to run the plain libcontainer benchmark: %w: %s", err, out)
	}
	for figure := range strings.FieldsSeq(string(out)) {
		cost, err := strconv.ParseFloat(figure, 64)
		if err != nil {
			return fmt.Errorf("unexpected output of the libcontainer benchmark: %q", out)
		}
		*bare = append(*bare, cost)
	}
	for i := 0; i < 50 && b.runs; i++ {
		cost, err := b.runc(ctx, "run", filepath.Base(b.dir))
		if err != nil {
			return err
		}
		*runc = append(*runc, cost)
	}
	return nil
}

// runc runs a runc command and returns its CPU time in ms, including the children that it waited for.
func (b *bundle) runc(ctx context.Context, args ...string) (float64, error) {
	cmd := exec.CommandContext(ctx, "runc", append([]string{"--root", filepath.Join(b.dir, "state")}, args...)...)
	cmd.Dir = b.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("runc %s: %w: %s", args[0], err, strings.TrimSpace(string(out)))
	}
	return ms(cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()), nil
}
