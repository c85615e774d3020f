package service

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestGroupDeletesItsOtherMembersOnlyWithPrune(t *testing.T) {
	const plain, composed = `{"id": "/store/mail", "before": {}}`,
		`{"id": "/store/mail", "before": {"labels": {"muster.compose.project": "store"}}}`
	for _, c := range []struct{ change, flag, want string }{
		{plain, "--prune=false", "/store/mail is missing from its group"},
		{plain, "--dry-run", "/store/mail is missing from its group"},
		{plain, "--prune", "deployed"},
		{composed, "--prune", "belongs to the Compose project store"},
		{`{"id": "/store/web", "before": {}, "after": {}}`, "--prune=false", "deployed"},
	} {
		_, err := execute(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPut && !r.URL.Query().Has("dryRun") {
				http.Error(w, "deployed", http.StatusTeapot)
				return
			}
			io.WriteString(w, `{"changes": [`+c.change+`]}`)
		}, "{id: /store, apps: [{id: web}]}", "run", c.flag, "--yes", "-")
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s with %s: got %v, want %q", c.change, c.flag, err, c.want)
		}
	}
}
