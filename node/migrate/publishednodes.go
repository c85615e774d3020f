package migrate

import (
	"encoding/json"

	"muster/offers/registry"
)

// pinPortsOnAllNodes keeps published ports open on all nodes, which was the default up to 0.7.0. That release knows the
// value too, and published ports are no part of a task.
func pinPortsOnAllNodes(*registry.State) jsonEdit {
	return editFields(func(value []byte) []byte {
		var entries []map[string]json.RawMessage
		if json.Unmarshal(value, &entries) != nil {
			return nil
		}
		changed := false
		for _, fields := range entries {
			if fields != nil && fields["nodes"] == nil {
				fields["nodes"] = encodeDecoded("all")
				changed = true
			}
		}
		if !changed {
			return nil
		}
		return encodeDecoded(entries)
	}, "publish")
}
