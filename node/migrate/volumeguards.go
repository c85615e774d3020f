package migrate

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"muster/isolate/lib/durable"
	"muster/node/config"
)

// Releases 0.4.0 to 0.7.0 appended these to some markers and mount points in volumes.json. They made 0.3.0 reject the
// volumes and disks whose stale or deleted data it would have used. The quote ends the JSON string.
var volumeGuards = []string{
	` (needs 0.4.0)"`,
	` (the disk holds deleted volumes: upgrade muster, or delete .muster-trash-* on it)"`,
}

// removeVolumeGuards may fail, because the agent then only rejects the guarded volumes, and keeps their records.
func removeVolumeGuards(node config.Config) (bool, error) {
	file := filepath.Join(node.AgentDir(), "volumes.json")
	stored, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	converted := stored
	for _, guard := range volumeGuards {
		for _, next := range []string{",", "}"} { // a key, such as a volume's name, is followed by a colon
			converted = bytes.ReplaceAll(converted, []byte(guard+next), []byte(`"`+next))
		}
	}
	if len(converted) == len(stored) {
		return false, nil
	}
	return true, durable.WriteWithCopy(file, converted, 0o600)
}
