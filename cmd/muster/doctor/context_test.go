package doctor

import (
	"strings"
	"testing"

	"muster/cmd/muster/contexts"
	"muster/cmd/muster/doctor/subprocess"
	"muster/node/config"
)

func TestLoggedInMachineWithoutNodeChecksItsContext(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("MUSTER_API", "")
	t.Setenv("MUSTER_CONTEXT", "")
	cfg := config.Config{Dir: t.TempDir()}
	if checksContext(Command(), cfg) {
		t.Error("a machine without a context is not checked")
	}
	file := contexts.File{Current: "a", Contexts: map[string]contexts.Context{"a": {API: "https://a"}}}
	if err := file.Save(); err != nil {
		t.Fatal(err)
	}
	for flags, want := range map[string]bool{"": true, "--dir /d": false, "--api 127.0.0.1:1": false, "--" + subprocess.StdinFlag: false} {
		c := Command()
		if err := c.ParseFlags(strings.Fields(flags)); err != nil || checksContext(c, cfg) != want {
			t.Errorf("%q: want %v; error: %v", flags, want, err)
		}
	}
}
