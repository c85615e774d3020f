package controlplane

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/node/frameworks/kubernetes/spec"
)

// Config configures an instance of a component.
type Config struct {
	Cluster   spec.Cluster  // only Name, Members and ServiceCIDR are used
	Index     int           // the instance index
	Sandbox   string        // the directory that contains the persistent volume
	Lifetime  time.Duration // of the certificates
	ExtraArgs []string      // appended to the program's command line
	Log       *slog.Logger

	PodSecurity string // the level of Pod Security for namespaces without a label [privileged]
}

// instance is a running component.
type instance struct {
	Config
	address    string // the container's IP address
	files      *files
	background *errgroup.Group // the program is stopped if one of these goroutines fails
}

// Run runs a component in its container. It returns nil if ctx is canceled, and an error if the program exits earlier.
func Run(ctx context.Context, k Component, cfg Config) error {
	address, err := containerAddress()
	if err != nil {
		return err
	}
	// Private keys stay in memory. They must not be in the sandbox, whose files the API serves.
	dir, err := os.MkdirTemp("/dev/shm", "kubernetes-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	g, running := errgroup.WithContext(ctx)
	i := &instance{cfg, address, &files{secretDir: secretDir, dir: dir, lifetime: cfg.Lifetime}, g}
	g.Go(func() error { return i.run(running, k) })
	if err := g.Wait(); ctx.Err() == nil {
		return err
	}
	return nil
}

func (i *instance) run(ctx context.Context, k Component) error {
	args, err := profiles[k].prepare(i, ctx)
	if err := errors.Join(err, i.files.err); err != nil {
		return err
	}
	i.background.Go(func() error { return i.files.renewCertificates(ctx, i.Log) })
	cmd := exec.CommandContext(ctx, args[0], slices.Concat(args[1:], i.ExtraArgs)...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = time.Minute
	err = cmd.Run()
	if k == ControllerManager || k == Scheduler {
		if err := i.releaseLease(ctx, args[0]); err != nil {
			i.Log.Warn("failed to release the leader lease", "err", err)
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", args[0], err)
	}
	return fmt.Errorf("%s exited", args[0])
}
