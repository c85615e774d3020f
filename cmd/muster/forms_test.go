package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// Each line runs against a node that records the first change, or else the last request.
func TestOlderAndCurrentSpellingsSendTheSameRequest(t *testing.T) {
	for _, test := range []struct{ older, current, want string }{
		{"cluster webhook list", "cluster webhook", "GET /muster/v1/webhooks"},
		{"cluster webhook rm test", "cluster webhook --remove test", "DELETE /muster/v1/webhooks/test"},
		{"cluster silence add --for 1h --node a", "cluster silence --node a --for 1h", `"1h"`},
		{"user sso rule rm corp ops", "user sso corp ops --remove", "/corp/rules/ops"},
		{"user sso set corp --ci", "user sso corp --ci", `{"ci":true}`},
		{"volume csi register db id --plugin p", "volume create --csi db id --plugin p", `"id"`},
		{"ca retire", "cluster ca rotate --finish", "POST /muster/v1/authority/retire"},
		{"node reboot retry a --no-wait", "rollout resume reboot a --wait=false", "/rollouts/reboot/resume"},
		{"service promote web -d --force", "rollout promote web --wait=false --force", "/v2/apps/web/promote?force=true"},
	} {
		var got [2]string
		for i, line := range []string{test.older, test.current} {
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if body, _ := io.ReadAll(r.Body); got[i] == "" || strings.HasPrefix(got[i], "GET") {
					got[i] = fmt.Sprint(r.Method, " ", r.URL, " ", string(body))
				}
				fmt.Fprint(w, "null")
			}))
			if err := runLine(t, line+" --ca= --api "+node.URL); err != nil {
				t.Errorf("%s: %v", line, err)
			}
			node.Close()
		}
		if got[0] != got[1] || !strings.Contains(got[0], test.want) {
			t.Errorf("%s: got %q, want two requests with %s", test.current, got, test.want)
		}
	}
}

func TestFormGetsItsArgumentsFromItsFlagSet(t *testing.T) {
	var got []string
	c := &cobra.Command{Use: "backup", Short: "Back up", RunE: func(c *cobra.Command, _ []string) error {
		got = c.Flags().Args()
		return nil
	}}
	mergeForms(c, c.Short, nil)
	c.SetArgs([]string{"db", "--", "-file"})
	if err := c.ExecuteContext(t.Context()); err != nil || strings.Join(got, " ") != "db -file" {
		t.Errorf("got %q and %v", got, err)
	}
}

func runLine(t *testing.T, line string) error {
	c := rootFor(strings.Fields(line))
	c.SetArgs(strings.Fields(line))
	c.SetOut(io.Discard)
	c.SetErr(io.Discard)
	return c.ExecuteContext(t.Context())
}

func TestFormRejectsTheFlagsAndArgumentsOfOthers(t *testing.T) {
	t.Setenv("MUSTER_API", "127.0.0.1:1")
	for line, want := range map[string]string{
		"node drain a --keep-tasks --deadline 1s": "has no flag --deadline",
		"drain a --keep-tasks":                    "unknown flag",
		"node maintenance --start --stop a":       "has no flag --stop",
		"compose up --dry-run --scale web=2":      "has no flag --scale",
		"apply --dry-run --example kafka":         "has no flag --example",
		"secret set --scope-only a":               "at least one of the flags",
		"cluster ca exprot":                       "unknown command",
		"cluster snapshot sav":                    "unknown command",
		"context a b":                             "and for `muster context NAME`",
		"rollout skip web":                        "expecting one of upgrade",
		"rollout status --wait":                   "expecting one of upgrade",
		"service rm a --wipe --erase -d":          "must wait",
	} {
		if err := runLine(t, line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
	if err := runLine(t, "secret key"); err != nil {
		t.Errorf("a group must print its help: %v", err)
	}
}
