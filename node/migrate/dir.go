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
	// optional means that the daemon works safely with the old shape, so a failure is only logged.
	optional bool
}

// dirSteps run in order, at every start of a daemon.
var dirSteps = []dirStep{
	{name: "closed ports", convert: pinClosedPorts},
	{name: "secret files", convert: deleteSecretFiles, optional: true},
	{name: "join secret", convert: deleteJoinSecret, optional: true},
	{name: "volume guards", convert: removeVolumeGuards, optional: true},
	{name: "machine resolver", convert: pinMachineResolver, optional: true},
}

// Dir converts the data directory of a node whose daemon is not running. Call it after datadir.Check, and before the
// settings are read.
func Dir(dir string, log *slog.Logger) error {
	for _, step := range dirSteps {
		changed, err := step.convert(config.Config{Dir: dir})
		switch {
		case err != nil && !step.optional:
			return fmt.Errorf("migrate the data directory %s: %s: %w", dir, step.name, err)
		case err != nil:
			log.Error("failed to migrate the data directory; restart the daemon when its disk is writable",
				"step", step.name, "err", err)
		case changed:
			log.Info("migrated the data directory", "step", step.name)
		}
		crash.At(crash.Migrated(step.name))
	}
	return nil
}
