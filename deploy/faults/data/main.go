package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"muster/deploy/faults/apart"
)

// workloads holds the workloads by name. A workload's jar directory and its example have the same name as the workload.
var workloads = map[string]func(context.Context, *site, time.Duration) error{"kafka": kafka, "hadoop": hadoop}

func main() {
	seed := flag.Uint64("seed", 1, "random seed for the faults")
	duration := flag.Duration("duration", 10*time.Minute, "how long to inject faults")
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "usage: data [flags] kafka|hadoop")
		flag.PrintDefaults()
	}
	flag.Parse()
	if workloads[flag.Arg(0)] == nil || flag.NArg() != 1 {
		flag.Usage()
		os.Exit(2)
	}
	var err error
	if apart.Inside() {
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
		defer stop()
		err = run(ctx, flag.Arg(0), *seed, *duration)
	} else if err = fetch(flag.Arg(0)); err == nil {
		err = apart.Run(os.Args[1:], os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "data:", err)
		os.Exit(1)
	}
}

// fetch downloads the jars. It must run before the program enters its own network namespace.
func fetch(what string) error {
	cmd := exec.Command("deploy/faults/data/install.sh", what)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return cmd.Run()
}

// run runs a workload on a new cluster.
func run(ctx context.Context, what string, seed uint64, duration time.Duration) (err error) {
	jars, err := filepath.Abs(filepath.Join("bin/java", what))
	if err != nil {
		return err
	}
	if err := install(jars, "/opt/"+what); err != nil {
		return fmt.Errorf("%s: %w", jars, err)
	}
	dir, err := os.MkdirTemp("/var/tmp", "muster-"+what+"-")
	if err != nil {
		return err
	}
	defer func() {
		if err == nil || errors.Is(err, context.Canceled) {
			err = errors.Join(err, os.RemoveAll(dir))
		} else {
			fmt.Println("output directory:", dir)
		}
	}()
	s, err := newSite(ctx, dir, seed)
	if err != nil {
		return err
	}
	return errors.Join(workloads[what](ctx, s, duration), s.close())
}

// install mounts the jars at the paths that the examples expect. The mounts are visible only in this program's mount
// namespace.
func install(jars, at string) error {
	if err := unix.Mount("none", filepath.Dir(at), "tmpfs", 0, "mode=755"); err != nil {
		return err
	}
	if err := os.Mkdir(at, 0o755); err != nil {
		return err
	}
	return unix.Mount(jars, at, "", unix.MS_BIND, "")
}
