package access

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/oauth2-proxy/mockoidc"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// ssoClient runs the CLI with its own contexts.
type ssoClient struct {
	*testing.T
	login string // the command, without the provider's name
	env   []string
}

func (c ssoClient) with(env ...string) ssoClient {
	c.env = append(env, c.env...)
	return c
}

func (c ssoClient) expect(line, want string, visit func(address string) string) {
	c.Helper()
	if !strings.Contains(c.output(line, visit), want) {
		c.Fatalf("want %q in the output", want)
	}
}

// output runs a command, which may fail. If it prints a login page's address, the result of visit is its input.
func (c ssoClient) output(line string, visit func(address string) string) string {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), 2*e2e.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, e2e.Binary, strings.Fields(line)...)
	input, err := cmd.StdinPipe()
	e2e.NoError(c.T, err)
	output, err := cmd.StdoutPipe()
	e2e.NoError(c.T, err)
	cmd.Env, cmd.Stderr = c.env, cmd.Stdout
	e2e.NoError(c.T, cmd.Start())
	var text string
	for lines := bufio.NewScanner(output); lines.Scan(); text += lines.Text() + "\n" {
		if !strings.Contains(lines.Text(), "code_challenge=") {
			continue
		}
		if pasted := visit(strings.TrimSpace(lines.Text())); pasted != "" {
			_, err := fmt.Fprintln(input, pasted)
			e2e.NoError(c.T, err)
		}
	}
	c.Logf("muster %s: %v\n%s", line, cmd.Wait(), text)
	return text
}

func startProvider(t *testing.T) *mockoidc.MockOIDC {
	idp, err := mockoidc.NewServer(nil)
	e2e.NoError(t, err)
	var mu sync.Mutex // its sessions are not safe for concurrent use
	e2e.NoError(t, idp.AddMiddleware(func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			next.ServeHTTP(w, r)
		})
	}))
	idp.Keypair.Kid = "key"
	e2e.NoError(t, idp.Start(httptest.NewUnstartedServer(nil).Listener, nil))
	t.Cleanup(func() { e2e.NoError(t, idp.Server.Close()) })
	return idp
}

func TestSingleSignOn_Long(t *testing.T) {
	t.Parallel()
	idp, c := startProvider(t), e2e.StartClusterWith(t, testbed.Config{Nodes: 2, Workers: 1})
	admin := func(line string) string { return c.Nodes[0].AsAdmin(strings.Fields(line)...) }
	secret := filepath.Join(t.TempDir(), "secret")
	e2e.NoError(t, os.WriteFile(secret, []byte(idp.ClientSecret+"\n"), 0o600))
	admin("user sso set corp --issuer " + idp.Issuer() + " --client-id=" + idp.ClientID + " --client-secret-file " + secret)
	admin("user sso set corp --scopes groups")
	admin("user sso rule set corp shop --claim groups=design --role deployer --group /shop")
	admin("user sso set ci --ci --client-id muster-test --issuer " + idp.Issuer())
	admin("user sso set cloud --ci --client-id cloud --issuer " + idp.Issuer())
	admin("user sso rule set ci shop --claim repository=acme/shop --role deployer")
	clientOf := func(d *e2e.Node) ssoClient {
		c.TLSClient(d)
		login := "login " + d.API() + " --ca " + c.CAFile() + " --callback-port 0 --sso "
		return ssoClient{t, login, []string{"XDG_CONFIG_HOME=" + t.TempDir()}}
	}
	person, job := clientOf(c.Nodes[0]), clientOf(c.Nodes[1])
	checkBrowserLogins(person, idp, "https://"+c.Nodes[0].API())
	checkJobLogins(job, idp)
	c.Nodes[0].AwaitText("rule=shop", "cluster", "audit", "--user", "ci+shop")

	e2e.NoError(t, idp.Server.Close())
	job.expect("run -- true", "FINISHED", nil)
	person.expect("user whoami", ssoUser, nil)
	if out := admin("user sso list") + admin("user list"); !strings.Contains(out, "groups=design") ||
		!strings.Contains(out, ssoUser) {
		t.Errorf("want the rule and its user in:\n%s", out)
	}
	admin("user rm ci+shop")
	admin("user sso rule rm corp shop")
	person.expect("user whoami", "revoked", nil)
	admin("user sso rm corp")
	person.expect(person.login+"corp", "does not exist", nil)
}

const ssoUser = "corp+jane.doe@example.com"

func checkBrowserLogins(c ssoClient, idp *mockoidc.MockOIDC, ui string) {
	b := e2e.OpenBrowser(c.T, 1280, 800)
	e2e.NoError(c.T, b.DevTools("Security.setIgnoreCertificateErrors", map[string]any{"ignore": true}, nil))
	e2e.NoError(c.T, b.Open(ui+"/?state=x&code=x#/jobs"))
	e2e.NoError(c.T, b.WaitForText("not started in this tab"))
	idp.QueueUser(&mockoidc.MockUser{Subject: "guest"})
	for _, want := range []string{"no rule of provider corp", ssoUser} {
		e2e.NoError(c.T, b.Click("Continue with corp"))
		e2e.Await(c.T, want, func() bool { return b.WaitForText(want) == nil }) // a navigation interrupts scripts
	}
	var address string
	if err := b.Run("return location.href", &address); err != nil || address != ui+"/#/jobs" {
		c.Errorf("the browser is at %s, %v, want the page on which the login began", address, err)
	}

	const loggedIn = "Logged in as " + ssoUser + " (deployer in group /shop)"
	redirect := func(page string) string {
		w := httptest.NewRecorder()
		idp.Server.Handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, page, nil))
		return w.Header().Get("Location")
	}
	c.expect(c.login+"corp", "state does not match", func(page string) string { return redirect(page) + "x" })
	c.expect(c.login+"corp", loggedIn, redirect)
	c.expect(c.login+"corp", loggedIn, func(page string) string {
		e2e.NoError(c.T, b.Open(redirect(page)+"x"))
		e2e.NoError(c.T, b.WaitForText("state does not match"))
		e2e.NoError(c.T, b.Open(page))
		e2e.NoError(c.T, b.WaitForText("Return to your terminal"))
		return ""
	})
}

func checkJobLogins(c ssoClient, idp *mockoidc.MockOIDC) {
	token, err := idp.Keypair.SignJWT(jwt.MapClaims{
		"iss": idp.Issuer(), "aud": "muster-test", "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix(),
		"sub": "repo:acme/shop:ref:refs/heads/main", "repository": "acme/shop",
	})
	e2e.NoError(c.T, err)
	runner := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "Bearer job" && r.FormValue("audience") == "muster-test" {
			fmt.Fprintf(w, `{"value":%q}`, token)
		}
	}))
	defer runner.Close()
	github := c.with("ACTIONS_ID_TOKEN_REQUEST_URL="+runner.URL+"?api-version=2.0", "ACTIONS_ID_TOKEN_REQUEST_TOKEN=job")
	gitlab := c.with("MUSTER_ID_TOKEN=" + token)
	c.expect(c.login+"ci", "set $MUSTER_ID_TOKEN", nil)
	github.expect(c.login+"ci", "refusing to request", nil)
	gitlab.expect(c.login+"cloud", "expected audience", nil)
	github.expect(c.login+"ci --audience muster-test", "Logged in as ci+shop", nil)
	gitlab.expect(c.login+"ci", "Logged in as ci+shop", nil)
}
