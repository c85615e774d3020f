package daemon

import (
	"io"
	"log/slog"
	"os"

	"muster/cmd/muster/lock"
	"muster/node/datadir"
	"muster/node/fleet/daemonlog"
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
	log := slog.New(slog.NewTextHandler(io.MultiWriter(&droppingWriter{out: os.Stderr}, daemonlog.New(dir)), nil))
	for _, d := range found {
		log.Warn("found a damaged file; the disk may be failing", "file", d.File, "restored", d.Restored, "err", d.Cause)
	}
	if err != nil {
		log.Warn("failed to check or replace some files", "err", err)
	}
}
