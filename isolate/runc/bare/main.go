//go:build cgo

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/opencontainers/cgroups"
	_ "github.com/opencontainers/cgroups/devices" // lets the cgroup manager set device rules
	devices "github.com/opencontainers/cgroups/devices/config"
	"github.com/opencontainers/runc/libcontainer"
	"github.com/opencontainers/runc/libcontainer/configs"
	"github.com/opencontainers/runc/libcontainer/exeseal"
	_ "github.com/opencontainers/runc/libcontainer/nsenter" // the container's setup enters its namespaces before Go runs
	"golang.org/x/sys/unix"
)

const rounds, each = 5, 30

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: bare BUNDLE (a directory that contains rootfs)")
		os.Exit(2)
	}
	if os.Args[1] == "init" {
		libcontainer.Init()
	}
	if err := measure(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "bare:", err)
		os.Exit(1)
	}
}

func measure(bundle string) error {
	// Run from a sealed copy, as muster does, or libcontainer copies the binary for each container.
	if !exeseal.IsSelfExeCloned() {
		sealed, err := exeseal.CloneSelfExe(bundle)
		if err != nil {
			return err
		}
		return unix.Exec(fmt.Sprint("/proc/self/fd/", sealed.Fd()), os.Args, []string{"GOMAXPROCS=1"})
	}
	for range rounds {
		before := cpuTime()
		for range each {
			if err := run(bundle); err != nil {
				return err
			}
		}
		fmt.Println((cpuTime() - before).Seconds() * 1e3 / each)
	}
	return nil
}

// run creates a container, waits for its command and removes it.
func run(bundle string) error {
	box, err := libcontainer.Create(filepath.Join(bundle, "state"), "bare", config(bundle))
	if err != nil {
		return err
	}
	p := &libcontainer.Process{Init: true, Args: []string{"/bin/sh", "-c", "exit 0"}, Cwd: "/", LogLevel: "4", Stdin: os.Stdin, Stdout: os.Stderr, Stderr: os.Stderr}
	if err = box.Run(p); err == nil {
		_, err = p.Wait()
	}
	return errors.Join(err, box.Destroy())
}

func config(bundle string) *configs.Config {
	bind := func(dir string) *configs.Mount {
		return &configs.Mount{Device: "bind", Source: dir, Destination: dir, Flags: unix.MS_BIND | unix.MS_REC}
	}
	c := &configs.Config{
		Rootfs: filepath.Join(bundle, "rootfs"), NoNewPrivileges: true, NoNewKeyring: true, Capabilities: &configs.Capabilities{},
		Namespaces: configs.Namespaces{{Type: configs.NEWNS}, {Type: configs.NEWUTS}, {Type: configs.NEWCGROUP}, {Type: configs.NEWPID}, {Type: configs.NEWIPC}},
		Mounts:     []*configs.Mount{{Device: "proc", Source: "proc", Destination: "/proc"}, bind("/dev")},
		Cgroups: &cgroups.Cgroup{Path: "/muster/" + filepath.Base(bundle), Resources: &cgroups.Resources{
			Memory: 64 << 20, CpuShares: 102, CpuWeight: 10,
			Devices: []*devices.Rule{
				{Type: devices.WildcardDevice, Major: devices.Wildcard, Minor: devices.Wildcard, Permissions: "rwm"},
				{Type: devices.CharDevice, Major: 1, Minor: 3, Permissions: "rwm", Allow: true}, // /dev/null
			},
		}},
	}
	for _, dir := range []string{"/bin", "/lib", "/lib64", "/usr"} {
		if info, err := os.Lstat(dir); err == nil && info.IsDir() {
			c.Mounts = append(c.Mounts, bind(dir))
		}
	}
	return c
}

// cpuTime returns the CPU time of this process and its reaped children.
func cpuTime() (total time.Duration) {
	for _, who := range []int{unix.RUSAGE_SELF, unix.RUSAGE_CHILDREN} {
		var u unix.Rusage
		_ = unix.Getrusage(who, &u) // cannot fail for these arguments
		total += time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	return total
}
