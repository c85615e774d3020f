package cli

import (
	"io"
	"net/http"
	"testing"

	"github.com/spf13/cobra"
)

func TestIdentityIsRequestedWhileTheNodeIsProbed(t *testing.T) {
	serve := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"group": "/shop"}`) }
	first, second := startNode(t, "", serve), startNode(t, "", serve)
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("MUSTER_API", first.URL+","+first.URL)
	t.Setenv("MUSTER_TOKEN", "token")
	connect := func(use string, args ...string) func() string {
		c := &cobra.Command{Use: use}
		(&cobra.Command{Use: "service"}).AddCommand(c)
		c.SetContext(t.Context())
		c.SetErr(io.Discard)
		AddFlags(c)
		if err := c.ParseFlags(args); err != nil {
			t.Fatal(err)
		}
		nodes, err := Connect(c)
		if err != nil {
			t.Fatal(err)
		}
		return func() string {
			home, err := Home(c.Context(), nodes)
			if err != nil {
				t.Fatal(err)
			}
			return string(home)
		}
	}

	connect("list")
	if n := first.requests.Load(); n != 0 {
		t.Errorf("got %d requests for a command without a name, want none", n)
	}

	home := connect("show SERVICE", "web")
	before := first.requests.Load()
	if got := home(); got != "/shop" || before != 1 || first.requests.Load() != 1 {
		t.Errorf("got %q after %d requests, of which Connect made %d, want one", got, first.requests.Load(), before)
	}

	first.Close()
	t.Setenv("MUSTER_API", first.URL+","+second.URL)
	home = connect("show SERVICE", "web")
	if got := home(); got != "/shop" {
		t.Errorf("got %q from the second node, want /shop", got)
	}
}
