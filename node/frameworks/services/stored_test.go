package services

import (
	"strings"
	"testing"

	"muster/node/frameworks/storage"
)

// The service may be missing only because its entry is unreadable, so its other entries must not be deleted.
func TestEntriesWithoutAServiceAreReportedAndKept(t *testing.T) {
	const task = "db.instance-00000000-0000-4000-8000-000000000001._app.1"
	for key, value := range map[string]string{
		instanceKeys + task:   `{"service":"/db","task":"` + task + `"}`,
		emptyStartKeys + task: `{"instance":"` + task + `"}`,
		layerKeys + "a":       `{"id":"a","service":"/db"}`,
		backupKeys + "/db":    `{"split":true}`,
		moveKeys + "a":        `{"id":"a","service":"/db"}`,
		deploymentKeys + "a":  `{"id":"a","previous":{"/db":null}}`,
	} {
		w := moveWorld{newWorld(t)}
		w.entries[key] = []byte(value)
		if got := w.steps("lead", "problems"); !strings.Contains(got, storage.ErrNoService.Error()) || w.entries[key] == nil {
			t.Errorf("%s is stored as %s, after\n%s", key, w.entries[key], got)
		}
	}
}

func TestStoredMoveCannotClaimVolumesThatAreInUse(t *testing.T) {
	w := newMoveWorld(t)
	inUse := w.s.services["/db"].volume.InstanceAt(0)
	w.s.write(moveKeys+"m", map[string]any{"id": "m", "service": "/db", "phase": storage.Switched, "standby": inUse})
	if got := w.steps("lead", "problems"); !strings.Contains(got, "have another record") || len(w.s.Storage().Moves()) > 0 {
		t.Errorf("got the moves %+v, after\n%s", w.s.Storage().Moves(), got)
	}
}

func TestUnreadableCopyQuarantinesItsService(t *testing.T) {
	for _, field := range []string{`"generation":"3"`, `"restarts":"3"`} {
		w := newMoveWorld(t)
		key := instanceKey(w.s.services["/db"].volume.InstanceAt(0))
		w.entries[key] = append([]byte("{"+field+","), w.entries[key][1:]...)
		if got := w.steps("lead", "offer b"+moveResources); strings.Contains(got, "launch") {
			t.Errorf("with %s, the service starts empty:\n%s", field, got)
		}
	}
}
