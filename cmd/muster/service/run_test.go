package service

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// execute runs `muster service ARGS` against a fake API and returns everything that it prints.
func execute(t *testing.T, api http.HandlerFunc, stdin string, args ...string) (string, error) {
	t.Helper()
	server := httptest.NewServer(api)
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
		}, file, "run", "-d", "-")
		if err != nil || string(got) != want {
			t.Errorf("%q: got %s, %v, want %s", file, got, err, want)
		}
	}
}
