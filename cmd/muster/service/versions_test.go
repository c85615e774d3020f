package service

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"muster/node/frameworks/services/marathon"
)

func TestRollbackAcceptsNumbersAndTimestamps(t *testing.T) {
	known := versions{
		Versions: []string{"t8", "t7"},
		History:  []marathon.Version{{Number: 8, Version: "t8"}, {Number: 7, Version: "t7", Stable: true}},
	}
	for arg, want := range map[string]string{"": "t7", "8": "t8", "v7": "t7", "t8": "t8"} {
		if got, err := known.choose(strings.Fields(arg)); got != want || err != nil {
			t.Errorf("%q: got %q, %v, want %q", arg, got, err, want)
		}
	}
	if _, err := known.choose([]string{"3"}); err == nil || !strings.Contains(err.Error(), "versions 7 to 8") {
		t.Errorf("a pruned version: got %v, want an error that names the available versions", err)
	}
	if got, want := known.summary(), "8, 7 (stable)"; got != want {
		t.Errorf("got summary %q, want %q", got, want)
	}
}

func TestRollbackDoesNotChooseAVersionThatStoppedInAWave(t *testing.T) {
	const waves = `{"rollout":{"waves":[{"percent":10}]}}`
	for _, c := range []struct {
		strategy         string
		stable, rejected bool
	}{{waves, false, true}, {waves, true, false}, {"{}", false, false}} {
		_, err := execute(t, func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprintf(w, `{"cmd":%q,"app":{"id":"/a","mode":"global","assessment":{},"tasks":[],"upgradeStrategy":%s},"versions":["t3","t2"],
				"history":[{"version":"t3"},{"version":"t2","stable":%t}]}`, r.URL.Path, c.strategy, c.stable)
		}, "", "rollback", "a", "--wait=false")
		if (err != nil) != c.rejected || c.rejected && !strings.Contains(err.Error(), "name a version") {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestRollbackChoosesAndNamesTheLastStableVersion(t *testing.T) {
	var update []byte
	out, err := execute(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			update, _ = io.ReadAll(r.Body)
		}
		fmt.Fprint(w, `{"app":{"id":"/a","assessment":{},"tasks":[]},"versions":["t3","t2","t1"],"lastStable":1,
			"history":[{"number":3,"version":"t3"},{"number":2,"version":"t2"},{"number":1,"version":"t1"}]}`)
	}, "", "rollback", "a", "--wait=false")
	if err != nil || !strings.Contains(string(update), `"t1"`) || !strings.Contains(out, "back to version 1") {
		t.Errorf("got %v after the update %s:\n%s", err, update, out)
	}
}
