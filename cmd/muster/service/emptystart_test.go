package service

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestRunWarnsIfAServiceHasBackupsButNoVolumes(t *testing.T) {
	const file = "id: shop\napps: [{id: db, backup: {to: /backups}}]"
	for state, want := range map[string]bool{
		`"backups": [{}]`: true, `"backups": []`: false, `"backups": [{}], "volumes": [{}]`: false,
	} {
		out, err := execute(t, func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, "{"+state+"}")
		}, file, "run", "--wait=false", "-")
		if err != nil || strings.Contains(out, "`muster volume restore /shop/db`") != want {
			t.Errorf("%s: got %q, %v, want a warning: %v", state, out, err, want)
		}
	}
}
