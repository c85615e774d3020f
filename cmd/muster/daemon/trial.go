package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/doctor/subprocess"
	"muster/cmd/muster/lock"
	"muster/cmd/muster/output"
	"muster/cmd/muster/settings"
	"muster/node/config"
	"muster/node/fleet/nodesettings"
	"muster/node/fleet/trial"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

var errSkippedRelease = fmt.Errorf("a running cluster can be upgraded to %[1]s only from %[2]s: upgrade all nodes to %[2]s "+
	"first, or stop all daemons and install %[1]s by hand", gate.CurrentRelease, gate.PreviousRelease)

// runRestartable calls run in the binary that the node was upgraded to, and restarts the process for staged changes.
func runRestartable(c *cobra.Command, run func(*cobra.Command, *trial.Daemon) error) error {
	if readsConfigFromPipe(c) {
		return run(c, nil)
	}
	dir, err := settings.ReadDir(c)
	if err != nil {
		return err
	}
	checkFiles(dir)
	log := slog.New(slog.NewTextHandler(&droppingWriter{out: os.Stderr}, nil))
	d, err := trial.Open(c.Context(), trial.Config{
		Dir: dir, OperationKind: registry.NewestKind(), Log: log,
		CheckStopped: func() error { return lock.CheckUnlocked(dir) },
	})
	if errors.Is(err, context.Canceled) {
		return nil
	}
	if err != nil {
		return err
	}
	if d.LimitOperationKind(registry.NewestKind()) < registry.PreviousKind() {
		return errSkippedRelease // before anything is written that the running release could not read
	}
	if err := d.KeepPrevious(); err != nil {
		log.Warn("failed to keep the previous binary for a later rollback", "err", err)
	}
	if err := migrateFiles(dir); err != nil {
		return err
	}
	return d.Run(c.Context(), log, func(ctx context.Context) error {
		c.SetContext(ctx)
		return run(c, d)
	})
}

func newContainerTest(running config.Config, sources nodesettings.Sources) trial.ContainerTest {
	return func(ctx context.Context, binary string, encoded []byte) error {
		stored, err := nodesettings.DecodeStored(encoded)
		if err != nil {
			return err
		}
		if stored.ID == sources.Revision {
			return subprocess.RunTestContainers(ctx, binary, running)
		}
		cfg, err := sources.Preview(stored.Values)
		if err != nil {
			return err
		}
		return subprocess.RunTestContainers(ctx, binary, cfg)
	}
}

// delegateToUpgraded runs the command in the binary that the node was upgraded to. It returns if there is none.
func delegateToUpgraded(c *cobra.Command) error {
	if readsConfigFromPipe(c) {
		return nil
	}
	dir, err := settings.ReadDir(c)
	if err != nil {
		return err
	}
	if err := trial.Delegate(c.Context(), dir); err != nil && !errors.Is(err, fs.ErrPermission) {
		output.Notef(c, "muster: warning: using the installed binary instead of the node's upgraded one: %v", err)
	}
	return context.Cause(c.Context())
}

// readsConfigFromPipe reports whether the configuration can be read only once, so that another process would lack it.
func readsConfigFromPipe(c *cobra.Command) bool {
	name := c.Flags().Lookup("config").Value.String()
	info, err := os.Stat(name)
	return name == "/dev/stdin" || err == nil && info.Mode()&fs.ModeNamedPipe != 0
}

// restartPromoted restarts the daemon of a node that has received a certificate that may vote. A new process is needed,
// because the defaults of settings depend on the certificate.
func restartPromoted(cfg config.Config, trials *trial.Daemon) error {
	if err := settings.AllowVoting(cfg); err != nil {
		return fmt.Errorf("failed to change its saved role: %w", err)
	}
	time.AfterFunc(time.Second, trials.Restart) // lets the leader's request finish
	return nil
}
