package nodehistory

import (
	"encoding/json"
	"fmt"
	"time"

	"muster/node/apitypes"
)

// Store is the store in the replicated state that has one record per node, by peer ID.
const Store = "node-history"

// Change is one moment of a node's history. An outage has two, so that neither changes when it ends.
type Change struct {
	Time    time.Time
	Serial  int64 // larger for a change that was stored later; 0 if an earlier release has stored it
	Message string
	Offline bool
}

// Changes decodes a record of Store. The name is empty if an earlier release has stored the record.
func Changes(value []byte) (name string, changes []Change, err error) {
	var r record
	if err := json.Unmarshal(value, &r); err != nil {
		return "", nil, fmt.Errorf("decode a node's history: %w", err)
	}
	for _, e := range r.Events {
		changes = append(changes, Change{
			Time: e.Time, Serial: e.Serial, Message: describe(e.NodeEvent), Offline: e.Kind == apitypes.NodeOffline,
		})
		if !e.Until.IsZero() {
			message := fmt.Sprintf("came back online after %v", e.Until.Sub(e.Time))
			changes = append(changes, Change{Time: e.Until, Serial: e.EndSerial, Message: message})
		}
	}
	return r.Name, changes, nil
}

func describe(e apitypes.NodeEvent) string {
	switch e.Kind {
	case apitypes.NodeOffline:
		return "went offline"
	case apitypes.NodeRestarted:
		return "restarted its daemon"
	case apitypes.NodeUpgraded:
		return "started version " + e.Version
	}
	return e.Kind
}
