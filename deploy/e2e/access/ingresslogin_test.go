package access

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/e2e/browser"
	"muster/deploy/testbed"
)

// dashboardServer shows the user and the cookies that it receives.
const dashboardServer = `
import http.server, os
class Dashboard(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        text = "%s for %s with cookies %s" % (self.path, self.headers["X-Forwarded-User"], self.headers["Cookie"])
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Type: text/plain\r\n\r\n" + text.encode())
http.server.ThreadingHTTPServer(("", int(os.environ["PORT_HTTP"])), Dashboard).serve_forever()
`

// Chromium resolves the names below localhost by itself.
const (
	dashboardURL = "https://dashboard.localhost:8443"
	reportsURL   = "https://reports.localhost:8443"
)

func TestSignInToProtectedRoute_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	args := []string{"--ingress", "--ingress-listen=127.0.0.1", "--ingress-https-port=8443"}
	c := e2e.StartClusterWith(t, testbed.Config{Args: args})
	node := c.Nodes[0]
	c.TLSClient(node)
	admin := func(line string) string { return node.AsAdmin(strings.Fields(line)...) }
	bob := regexp.MustCompile(`muster_\w+`).FindString(admin("user add bob --role viewer --group /bank"))
	idp := startProvider(t)
	secret := filepath.Join(t.TempDir(), "secret")
	e2e.NoError(t, os.WriteFile(secret, []byte(idp.ClientSecret), 0o600))
	admin("user sso set corp --scopes groups --issuer " + idp.Issuer() + " --client-id=" + idp.ClientID +
		" --client-secret-file " + secret)
	admin("user sso rule set corp shop --claim groups=design --role viewer --group /shop")

	file := filepath.Join(t.TempDir(), "dashboard.yaml")
	e2e.NoError(t, os.WriteFile(file, fmt.Appendf(nil, `{id: /shop/dashboard, cpus: 0.1, mem: 64,
  args: [python3, -c, %q], portDefinitions: [{name: http}],
  healthChecks: [{protocol: HTTP, intervalSeconds: 0.5, maxConsecutiveFailures: 0}],
  expose: [{host: dashboard.localhost, login: /shop}, {host: dashboard.localhost, path: /open},
    {host: reports.localhost, login: /shop}]}`, dashboardServer), 0o644))
	node.AsAdmin("service", "run", file)
	awaitIngress(t, dashboardURL+"/open", "X-Forwarded-User", ssoUser, "/open for None")
	awaitIngress(t, dashboardURL, "X-Forwarded-User", ssoUser, "401 Unauthorized")

	b := e2e.OpenBrowser(t, 1280, 800)
	e2e.NoError(t, b.DevTools("Security.setIgnoreCertificateErrors", map[string]any{"ignore": true}, nil))
	e2e.NoError(t, b.Open(dashboardURL+"/sales?year=2026"))
	signInWithToken(t, b, "https://"+node.API(), bob)
	awaitPage(t, b, "admits only users of the group /shop")
	e2e.NoError(t, b.Click("Sign in as another user"))
	clickToNavigate(t, b, "Continue with corp")
	awaitPage(t, b, "/sales?year=2026 for "+ssoUser+" with cookies None")

	session := cookiesOf(t, b, dashboardURL)
	awaitIngress(t, dashboardURL, "Cookie", session, "/ for "+ssoUser)
	awaitIngress(t, reportsURL, "Cookie", session, "401 Unauthorized")
	e2e.NoError(t, b.Open(reportsURL+"/monthly")) // the browser is still signed in to the cluster
	awaitPage(t, b, "/monthly for "+ssoUser)
	e2e.NoError(t, b.Open(reportsURL+"/.muster/logout"))
	awaitPage(t, b, "You have signed out")
	if remaining := cookiesOf(t, b, reportsURL); remaining != "" {
		t.Errorf("after signing out, the browser has the cookies %s", remaining)
	}

	node.Kill()
	e2e.NoError(t, b.Open(dashboardURL+"/offline"))
	awaitPage(t, b, "/offline for "+ssoUser)
	node.MustStart()
	node.AwaitHealthy()

	e2e.Await(t, "the removal of the user", func() bool {
		out, err := node.TryAs(node.Token, "user", "rm", ssoUser)
		return err == nil || strings.Contains(out, "does not exist")
	})
	awaitIngress(t, dashboardURL, "Cookie", session, "401 Unauthorized")
	e2e.NoError(t, b.Open(dashboardURL))
	awaitPage(t, b, "Token or password")
}

// awaitIngress repeats a request with one header until the response's body contains a text.
func awaitIngress(t *testing.T, address, header, value, want string) {
	t.Helper()
	client := &http.Client{Timeout: e2e.Timeout, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, "127.0.0.1:8443")
		},
	}}
	request, err := http.NewRequest(http.MethodGet, address, nil)
	e2e.NoError(t, err)
	request.Header.Set(header, value)
	var got string
	defer func() { t.Logf("%s: %s", address, got) }()
	e2e.Await(t, want, func() bool {
		got = e2e.BodyOrError(client.Do(request))
		return strings.Contains(got, want)
	})
}

// awaitPage polls, because a navigation interrupts the browser's scripts.
func awaitPage(t *testing.T, b *browser.Browser, want string) {
	t.Helper()
	var got string
	defer func() { t.Logf("the page shows: %s", got) }()
	e2e.Await(t, want, func() bool {
		err := b.Run(`return document.body?.innerText ?? ""`, &got)
		return err == nil && strings.Contains(got, want)
	})
}

func signInWithToken(t *testing.T, b *browser.Browser, cluster, token string) {
	t.Helper()
	awaitPage(t, b, "Token or password")
	var origin string
	if err := b.Run("return location.origin", &origin); err != nil || origin != cluster {
		t.Fatalf("the token is requested at %s, %v, want %s", origin, err, cluster)
	}
	e2e.NoError(t, b.Fill("input[name=secret]", token))
	clickToNavigate(t, b, "Sign in")
}

func clickToNavigate(t *testing.T, b *browser.Browser, label string) {
	t.Helper()
	if err := b.Click(label); err != nil {
		t.Log(err) // the navigation may have interrupted the script
	}
}

func cookiesOf(t *testing.T, b *browser.Browser, address string) (header string) {
	t.Helper()
	var jar struct {
		Cookies []struct{ Name, Value string }
	}
	e2e.NoError(t, b.DevTools("Network.getCookies", map[string]any{"urls": []string{address}}, &jar))
	for _, c := range jar.Cookies {
		header += c.Name + "=" + c.Value + "; "
	}
	return header
}
