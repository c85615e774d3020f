package services

import (
	"encoding/json"
	"strings"
	"testing"

	"muster/node/frameworks/definition"
)

// Without the mark, the next election would give a new definition the wider access of an old one.
func TestEveryEntryWithDefinitionsHasTheDefaultsMark(t *testing.T) {
	for _, record := range []any{serviceRecord{}, versionRecord{App: &definition.App{}}, &Deployment{}, past{}} {
		stored, err := json.Marshal(record)
		if err != nil || !strings.Contains(string(stored), `"safeDefaults":true`) {
			t.Errorf("%T: got %s, %v", record, stored, err)
		}
	}
}
