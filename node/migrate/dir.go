package migrate

import (
	"fmt"
	"log/slog"

	"muster/isolate/lib/crash"
	"muster/node/config"
)

// dirStep converts some files of a data directory, and reports whether it has changed any. Of node, only Dir is set.
// A step writes nothing if it finds no old shape, so that a daemon still starts on a full or read-only disk.
type dirStep struct {
	name    string
	convert func(node config.Config) (changed bool, _ error)
}

// dirSteps run in order, at every start of a daemon.
var dirSteps = []dirStep{
	{"closed ports", pinClosedPorts},
}

// Dir converts the data directory of a node whose daemon is not running. Call it after datadir.Check, and before the
// settings are read.
func Dir(dir string, log *slog.Logger) error {
	for _, step := range dirSteps {
		changed, err := step.convert(config.Config{Dir: dir})
		if err != nil {
			return fmt.Errorf("migrate the data directory %s: %s: %w", dir, step.name, err)
		}
		if changed {
			log.Info("migrated the data directory", "step", step.name)
		}
		crash.At(crash.Migrated(step.name))
	}
	return nil
}
