package companion

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"
)

// stopGrace is how long Stop waits for a companion to exit before it kills it.
const stopGrace = 5 * time.Second

// Stop stops the companion with the given name in dir, if there is one, and waits for it to exit. Its Supervisor must
// not be running, or it would restart the process.
func Stop(ctx context.Context, dir, name string) error {
	if err := stop(ctx, dir, name); err != nil && !errors.Is(err, errNotRunning) {
		return fmt.Errorf("stop %s: %w", name, err)
	}
	return nil
}

func stop(ctx context.Context, dir, name string) error {
	lock, err := lockStartup(ctx, dir, name)
	if errors.Is(err, fs.ErrNotExist) {
		return errNotRunning
	}
	if err == nil {
		defer lock.Close()
	} else if !errors.Is(err, syscall.EROFS) { // no process can start on a read-only disk
		return err
	}
	c, err := connect(ctx, dir, name)
	if err != nil {
		return err
	}
	defer c.conn.Close()
	if err := c.requestExit(); err != nil {
		return err
	}
	if err := c.awaitExit(ctx, stopGrace); !errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	return c.kill(ctx)
}
