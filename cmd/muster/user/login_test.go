package user

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/contexts"
	"muster/node/client"
	"muster/node/users"
)

// isolate gives the test an empty configuration directory and environment.
func isolate(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for _, name := range []string{"API", "CA", "CONTEXT", "TOKEN", "PRINCIPAL", "SECRET", "INSECURE_HTTP"} {
		t.Setenv("MUSTER_"+name, "")
	}
}

// expect runs a command line with "stdin-token" as its input, and checks a part of its output or error.
func expect(t *testing.T, line, want string) {
	t.Helper()
	root := &cobra.Command{SilenceErrors: true, SilenceUsage: true}
	root.AddGroup(&cobra.Group{ID: "use"}, &cobra.Group{ID: "operate"}, &cobra.Group{ID: "ask"})
	root.AddCommand(Commands()...)
	var out bytes.Buffer
	root.SetIn(strings.NewReader("stdin-token\n"))
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs(strings.Fields(line))
	if err := root.ExecuteContext(t.Context()); !strings.Contains(fmt.Sprint(out.String(), err), want) {
		t.Errorf("%s: got %q, %v, want %q", line, out.String(), err, want)
	}
}

// echoNode reports the caller's token as its name, and counts the requests that have credentials.
func echoNode(credentials *atomic.Int32) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token, sent := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		if sent {
			credentials.Add(1)
		}
		fmt.Fprintf(w, `{"name":%q,"authenticated":%v}`, token, sent)
	})
}

func TestLoginPinsTheCAAndContextsYieldToFlags(t *testing.T) {
	isolate(t)
	var credentials atomic.Int32
	secure, local := httptest.NewTLSServer(echoNode(&credentials)), httptest.NewServer(echoNode(new(atomic.Int32)))
	defer secure.Close()
	defer local.Close()
	expect(t, "login "+secure.URL, "unknown CA")
	expect(t, "login "+secure.URL+" --fingerprint sha256:00", "does not match")
	if credentials.Load() != 0 {
		t.Error("the token was sent to an unverified node")
	}
	expect(t, "login "+secure.URL+" --name prod --fingerprint "+cli.Fingerprint(secure.Certificate().Raw), "Logged in")
	path, _ := contexts.Path()
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("contexts file: %v, %v", info, err)
	}
	expect(t, "user whoami", "stdin-token")
	expect(t, "user whoami --api "+local.URL, "anonymous")
	expect(t, "login "+local.URL+" --name dev --token dev-token", "Logged in")
	expect(t, "user whoami", "dev-token")
	expect(t, "user whoami --context prod", "stdin-token")
	expect(t, "context use typo", "there are: dev, prod")
	expect(t, "context use prod", "prod")
	t.Setenv("MUSTER_TOKEN", "env-token")
	expect(t, "user whoami", "env-token (no role; the ACLs apply) at "+secure.URL)
	expect(t, "context rm prod", "Deleted")
	expect(t, "user whoami --context prod", "does not exist")
}

func TestTokenIsNotSentOverPlainHTTP(t *testing.T) {
	isolate(t)
	var credentials atomic.Int32
	node := httptest.NewServer(echoNode(&credentials))
	defer node.Close()
	// 0.0.0.0 reaches the test's server, but is not a loopback address.
	address := strings.Replace(node.URL, "127.0.0.1", "0.0.0.0", 1)
	t.Setenv("MUSTER_TOKEN", "env-token")
	expect(t, "login "+address, "refusing to send a token")
	expect(t, "user whoami --api "+address, "refusing to send a token")
	if credentials.Load() != 0 {
		t.Error("the token was sent")
	}
	expect(t, "user whoami --insecure-http --api "+address, "env-token")
}

func TestContextFallsBackToOtherVoters(t *testing.T) {
	isolate(t)
	voter := httptest.NewTLSServer(echoNode(new(atomic.Int32)))
	defer voter.Close()
	list := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"api":[%q]}`, voter.Listener.Addr())
	})
	first, plain := httptest.NewTLSServer(list), httptest.NewServer(list)
	defer plain.Close()
	expect(t, "login --name plain "+plain.URL, "Logged in")
	expect(t, "login "+first.URL+" --fingerprint "+cli.Fingerprint(first.Certificate().Raw), "Logged in")
	first.Close()
	expect(t, "user whoami", "at "+voter.URL)
	expect(t, "user whoami --api "+first.URL, first.URL)
	if file, err := contexts.Load(); err != nil || file.Contexts["plain"].Fallbacks != nil {
		t.Errorf("the token can reach an unverified node: %v, %v", file, err)
	}
}

func TestContextFollowsReplacedVoters(t *testing.T) {
	isolate(t)
	var listed atomic.Value
	var voters []*httptest.Server
	for range 4 {
		voter := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"api":[%s]}`, listed.Load())
		}))
		defer voter.Close()
		voters = append(voters, voter)
	}
	listed.Store(fmt.Sprintf("%q", voters[0].Listener.Addr()))
	expect(t, "login "+voters[0].URL+" --fingerprint "+cli.Fingerprint(voters[0].Certificate().Raw), "Logged in")
	for i, next := range voters[1:] {
		listed.Store(fmt.Sprintf("%q,%q", voters[i].Listener.Addr(), next.Listener.Addr()))
		expect(t, "user whoami", "at "+voters[i].URL)
		voters[i].Close()
	}
	expect(t, "user whoami", voters[2].URL+" does not respond; using "+voters[3].URL)
	voters[3].Close()
	expect(t, "user whoami", "run `muster login ADDRESS` with one of them\n  "+voters[3].URL+": ")
}

// serveResponses starts a server that has a response for each given method and URI, and returns its URL.
func serveResponses(t *testing.T, responses map[string]string) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, ok := responses[r.Method+" "+r.RequestURI]; ok {
			fmt.Fprint(w, body)
		} else {
			http.Error(w, "no route "+r.RequestURI, http.StatusNotFound)
		}
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func TestNodeCannotChooseTheAudience(t *testing.T) {
	isolate(t)
	node := serveResponses(t, map[string]string{
		"GET /muster/v1/login":             `[{"name":"ci","audience":"muster-prod"}]`,
		"GET /github?v=2&audience=staging": `{"value":"id"}`,
		"POST /muster/v1/login/exchange":   `{"token":"t"}`,
	})
	t.Setenv("MUSTER_ID_TOKEN", "")
	t.Setenv("ACTIONS_ID_TOKEN_REQUEST_URL", node+"/github?v=2")
	expect(t, "login --sso ci "+node, "without --audience")
	expect(t, "login --sso ci --audience staging "+node, "The login expires")
}

func TestReplaceWarnsAboutATokenThatStaysValid(t *testing.T) {
	isolate(t)
	node := serveResponses(t, map[string]string{
		"POST /muster/v1/whoami/tokens": `{"replaces":"old"}`,
	})
	expect(t, "user token replace --api "+node, "old token may stay valid")
}

func TestReviewSuggestsCommandsThatAreSafeToRun(t *testing.T) {
	isolate(t)
	t.Setenv("MUSTER_TOKEN", users.TokenPrefix+"abcdefgh_"+strings.Repeat("a", 52))
	node := serveResponses(t, map[string]string{
		"DELETE /muster/v1/sso/corp/rules/ops": `{"formerAdmins":["corp+bob"],"kept":[{"kind":"admin","id":"ann"},
			{"kind":"api-token","id":"abcdefgh","holder":"ann"},{"kind":"api-token","id":"x","command":"token rm x"}]}`,
	})
	for _, want := range []string{
		"(your own user)", "  muster user token replace", "token rm x", "audit --user corp+bob", "need the new CA",
	} {
		expect(t, "user sso rule rm corp ops --api "+node, want)
	}
}

func TestRemovalReportsSilencesAndVariables(t *testing.T) {
	isolate(t)
	node := serveResponses(t, map[string]string{
		"GET " + users.TokenPolicyPath: `{}`,
		"DELETE /muster/v1/users/bob":  `{"inaccessibleVariableBytes":70,"kept":[{"kind":"silence","id":"x"}]}`,
	})
	for _, want := range []string{"variables (70 bytes) are now inaccessible", "These silences keep hiding alerts."} {
		expect(t, "user rm bob --api "+node, want)
	}
}

func TestReplacedTokenIsRevokedWithTheNewOne(t *testing.T) {
	isolate(t)
	t.Setenv("MUSTER_TOKEN", "old")
	var last atomic.Value
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		last.Store(r.Method + " " + r.Header.Get("Authorization"))
		fmt.Fprint(w, `{"token":"new","replaces":"old"}`)
	}))
	defer node.Close()
	if expect(t, "user token replace --api "+node.URL, "new"); last.Load() != "DELETE Bearer new" {
		t.Errorf("the last request was %v", last.Load())
	}
}

func TestAdviceFitsTheKindOfLogin(t *testing.T) {
	isolate(t)
	t.Setenv("MUSTER_ID_TOKEN", "id")
	node := serveResponses(t, map[string]string{
		"GET /muster/v1/login":           `[{"name":"corp"},{"name":"ci","audience":"a"}]`,
		"POST /muster/v1/login/exchange": `{"token":"t"}`,
		"GET /muster/v1/whoami":          `{}`,
		"PATCH /muster/v1/sso/corp":      `{"rules":{"ops":{}}}`,
	})
	expect(t, "login --sso corp "+node, "not for CI jobs")
	expect(t, "login --sso ci "+node, "Logged in")
	expect(t, "user sso set corp --name-claim email --api "+node, "keep their names")
	nodes, err := client.New(client.Config{Address: node})
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{"revoked": true, users.SudoAdvice: false} {
		got := cli.DescribeError(&client.StatusError{Code: http.StatusUnauthorized, Text: text}, nodes)
		if strings.Contains(got.Error(), "muster login ADDRESS --sso ci") != want {
			t.Errorf("%s: got %v", text, got)
		}
	}
}
