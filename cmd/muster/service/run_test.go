package service

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/offers/registry/gate"
)

// execute runs `muster service ARGS` against a fake API and returns everything that it prints.
func execute(t *testing.T, api http.HandlerFunc, stdin string, args ...string) (string, error) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(gate.Header, fmt.Sprint(gate.Current))
		if r.URL.Path != "/health" {
			api(w, r)
		}
	}))
	defer server.Close()
	t.Setenv("MUSTER_API", server.URL)
	t.Setenv("MUSTER_CA", "")
	c, out := Commands()[0], &strings.Builder{}
	c.SilenceErrors, c.SilenceUsage = true, true
	c.SetIn(strings.NewReader(stdin))
	c.SetOut(out)
	c.SetErr(out)
	c.SetArgs(args)
	err := c.ExecuteContext(t.Context())
	return out.String(), err
}

func TestRunSendsValuesAsTyped(t *testing.T) {
	for file, want := range map[string]string{
		"id: 007\nmem: 64\nargs: [chmod, 0755]\nenv: {V: 1.10, 80: 2024-03-05}\nlabels: {a: 1e3}": `[{"args":["chmod","0755"],` +
			`"env":{"80":"2024-03-05","V":"1.10"},"id":"007","labels":{"a":"1e3"},"mem":64}]`,
		"id: g\napps: [{id: a, env: {V: 1.10}}]":        `[{"apps":[{"env":{"V":"1.10"},"id":"a"}],"id":"g"}]`,
		"id: p\ncontainers: [{environment: {V: 0022}}]": `[{"containers":[{"environment":{"V":"0022"}}],"id":"p"}]`,
		`{"id": "\/escaped", "user": null}`:             `[{"id":"/escaped","user":null}]`,
	} {
		var got json.RawMessage
		_, err := execute(t, func(w http.ResponseWriter, r *http.Request) {
			if err := json.NewDecoder(r.Body).Decode(&got); err != nil {
				t.Error(err)
			}
			io.WriteString(w, "{}")
		}, file, "run", "--wait=false", "-")
		if err != nil || string(got) != want {
			t.Errorf("%q: got %s, %v, want %s", file, got, err, want)
		}
	}
}

func TestUnknownFieldsAreRejectedWithSuggestions(t *testing.T) {
	const file = "id: /web\ncmd: serve\nimage: nginx\nreplicas: 3\nmemory: 512\nhealthCheck: {path: /}\n"
	reject := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("dryRun") != "true" {
			t.Error("the invalid file was deployed")
		}
		http.Error(w, `{"message":"another error"}`, http.StatusUnprocessableEntity)
	}
	for _, flag := range []string{"--dry-run=false", "--dry-run"} {
		_, err := execute(t, reject, file, "run", flag, "-")
		for _, want := range []string{
			"another error",
			`<stdin>:3: unknown field "image"; did you mean "container.docker.image"?`,
			`<stdin>:4: unknown field "replicas"; did you mean "instances"?`,
			`<stdin>:5: unknown field "memory"; did you mean "mem"?`,
			`<stdin>:6: unknown field "healthCheck"; did you mean "healthChecks"?`,
		} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %s", flag, err, want)
			}
		}
	}
	out, err := execute(t, acceptAll, file, "run", "--wait=false", "--allow-unknown-fields", "-")
	if err != nil || !strings.Contains(out, `warning: <stdin>:3: unknown field "image"`) {
		t.Errorf("with --allow-unknown-fields: got %q, %v, want a warning about the unknown field", out, err)
	}
}

func acceptAll(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "{}") }

func TestExampleServicesHaveNoUnknownFields(t *testing.T) {
	files, err := filepath.Glob("../../../deploy/examples/*/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(text), "\nrun:") || filepath.Base(name) == "compose.yaml" { // a job or a Compose file
			continue
		}
		if _, err := execute(t, acceptAll, "", "run", "--wait=false", name); err != nil {
			t.Error(err)
		}
	}
}

func TestRunPrintsTheWarningsOfTheAPI(t *testing.T) {
	out, err := execute(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Warning", `299 muster "port \"80\" is shared"`)
		acceptAll(w, r)
	}, "id: a", "run", "--wait=false", "-")
	if err != nil || !strings.HasPrefix(out, "muster: warning: port \"80\" is shared\n") {
		t.Errorf("got %q, %v", out, err)
	}
}
