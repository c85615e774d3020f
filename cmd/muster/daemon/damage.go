package daemon

import (
	"io"
	"log/slog"
	"os"

	"muster/cmd/muster/lock"
	"muster/node/datadir"
	"muster/node/fleet/daemonlog"
	"muster/node/migrate"
)

// checkFiles handles the damaged files in a data directory, unless another daemon uses it.
func checkFiles(dir string) {
	if lock.CheckUnlocked(dir) != nil {
		return // the caller reports that when it takes the lock
	}
	found, err := datadir.Check(dir)
	if len(found) == 0 && err == nil {
		return
	}
	log := newStartupLog(dir)
	for _, d := range found {
		log.Warn("found a damaged file; the disk may be failing", "file", d.File, "restored", d.Restored, "err", d.Cause)
	}
	if err != nil {
		log.Warn("failed to check or replace some files", "err", err)
	}
}

// migrateFiles converts the files of earlier releases in a data directory, unless another daemon uses it.
func migrateFiles(dir string) error {
	if lock.CheckUnlocked(dir) != nil {
		return nil // the caller reports that when it takes the lock
	}
	return migrate.Dir(dir, newStartupLog(dir))
}

// newStartupLog returns the log for the time before the settings have been read.
func newStartupLog(dir string) *slog.Logger {
	return slog.New(slog.NewTextHandler(io.MultiWriter(&droppingWriter{out: os.Stderr}, daemonlog.New(dir)), nil))
}
