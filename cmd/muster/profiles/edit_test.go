package profiles

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"muster/node/fleet/reachapi"
)

func TestNarrowerSelectorNeedsConfirmationAtTerminal(t *testing.T) {
	script, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer script.Close()
	const loss, warning = `{"reach":[{"kind":"profile","name":"p","lost":["b"]}]}`, "1 node (b) will lose"
	for _, c := range []struct {
		flags, report string
		in            io.Reader
		stored        bool
		want          string
	}{
		{"--node a", loss, strings.NewReader("\n"), false, warning},
		{"--node a", loss, strings.NewReader("y\n"), true, warning},
		{"--node a --yes", loss, strings.NewReader(""), true, warning},
		{"--node a", loss, script, true, warning},
		{"--node a", "", strings.NewReader(""), false, "nodes that no longer match"}, // the preview fails
		{"--all", `{"reach":[]}`, strings.NewReader(""), true, "No node gains"},
		{"--node a --dry-run", loss, script, false, "(b):\n    - profile p"},
		{"--node=", loss, script, false, "a name is missing"},
		{"--node --dry-run", loss, script, false, "a name is missing"},
		{"--with-label=", loss, script, false, "invalid argument"},
	} {
		stored := false
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == http.MethodGet:
				io.WriteString(w, `[{"name":"p","selector":{"pools":["shops"]}}]`)
			case r.URL.Path == reachapi.Path && c.report == "":
				http.NotFound(w, r)
			case r.URL.Path == reachapi.Path:
				io.WriteString(w, c.report)
			default:
				stored = stored || !r.URL.Query().Has("dryRun")
				io.WriteString(w, `{"nodes":["a"]}`)
			}
		}))
		var out strings.Builder
		set := setCommand()
		set.SilenceUsage = true
		set.SetIn(c.in)
		set.SetOut(&out)
		set.SetErr(&out)
		set.SetArgs(strings.Fields("p gc_delay=1d --wait=false --ca= --api " + server.URL + " " + c.flags))
		err := set.ExecuteContext(t.Context())
		if server.Close(); stored != c.stored || !strings.Contains(out.String(), c.want) {
			t.Errorf("%s: got stored = %v, %q and %v, want %v and %q", c.flags, stored, &out, err, c.stored, c.want)
		}
	}
}

func TestCreateOnlyDoesNotOverwriteProfile(t *testing.T) {
	for args, want := range map[string]bool{
		"p --node a host_path_volumes=/b": false,
		"p --node b host_path_volumes=/a": false,
		"p --node a host_path_volumes=/a": true,
		"q --node a host_path_volumes=/b": true,
	} {
		stored := false
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet {
				io.WriteString(w, `[{"name":"p","selector":{"nodes":["a"]},"values":{"host_path_volumes":"/a"}}]`)
				return
			}
			stored = stored || r.Method == http.MethodPatch && !r.URL.Query().Has("dryRun")
			io.WriteString(w, `{"nodes":["a"],"reach":[]}`)
		}))
		set := setCommand()
		set.SetOut(io.Discard)
		set.SetErr(io.Discard)
		set.SetArgs(strings.Fields(args + " --create-only --yes --wait=false --ca= --api " + server.URL))
		err := set.ExecuteContext(t.Context())
		if server.Close(); stored != want || !want && (err == nil || !strings.Contains(err.Error(), "already exists")) {
			t.Errorf("%s: got stored = %v and the error %v, want stored = %v", args, stored, err, want)
		}
	}
}
