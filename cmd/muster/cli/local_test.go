package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/contexts"
)

func TestContextNeverSelectsAnotherMachineForLocalCommand(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("MUSTER_API", "")
	t.Setenv("MUSTER_CONTEXT", "")
	file := contexts.File{Current: "remote", Contexts: map[string]contexts.Context{
		"remote": {API: "https://203.0.113.9:5050", Fallbacks: []string{"https://127.0.0.1:2"}},
		"mixed":  {API: "https://203.0.113.9:5050,https://127.0.0.1:1"},
	}}
	if err := file.Save(); err != nil {
		t.Fatal(err)
	}
	for flags, want := range map[string]string{
		"":                    defaultAddress,
		"--context mixed":     "127.0.0.1:1",
		"--context remote":    "another machine",
		"--api 203.0.113.8:1": "203.0.113.8:1",
		"--api=":              "exactly one",
		"--api a,b":           "exactly one",
	} {
		c := &cobra.Command{}
		c.SetContext(t.Context())
		AddFlags(c)
		if err := c.ParseFlags(strings.Fields(flags)); err != nil {
			t.Fatal(err)
		}
		nodes, err := connectLocal(c) // sends no request
		got := fmt.Sprint(err)
		if err == nil {
			got = nodes.Address()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", flags, got, want)
		}
	}
}
