package deffile

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestAmbiguousScheduleIsRejectedInEveryField(t *testing.T) {
	for form, want := range map[string]string{
		`{"id": "j", "schedules": [{"cron": %q}]}`:                                         "j: schedules: ",
		`{"id": "j", "run": {"backup": {"schedule": %q}}}`:                                 "j: run.backup.schedule: ",
		`{"id": "db", "backup": {"schedule": %q}}`:                                         "db: backup.schedule: ",
		`{"groups": [{"apps": [{"id": "db", "backup": {"schedule": %q}}]}], "pods": null}`: "db: backup.schedule: ",
	} {
		check := func(expression string) error {
			return Check(t.Context(), nil, json.RawMessage(fmt.Sprintf(form, expression)))
		}
		if err := check("30 4 1,15 * 5"); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: got %v, want an error that starts with %q", form, err, want)
		}
		if err := check("30 4 * * 5"); err != nil {
			t.Errorf("%s: %v", form, err)
		}
	}
}
