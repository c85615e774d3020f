//go:build release

package access

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/e2e/browser"
	"muster/deploy/testbed"
)

// startRealProvider installs and runs testdata/provider. setGroups changes the groups of every account.
func startRealProvider(t *testing.T, redirectURIs ...string) (issuer string, setGroups func(string)) {
	dir := t.TempDir()
	e2e.NoError(t, os.CopyFS(dir, os.DirFS("testdata/provider")))
	install := exec.Command("npm", "ci", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund")
	server := exec.Command("node", append([]string{"provider.mjs", "groups"}, redirectURIs...)...)
	install.Dir, server.Dir = dir, dir
	_, err := testbed.Output(t.Context(), nil, install)
	e2e.NoError(t, err)
	logFile := filepath.Join(dir, "log")
	process, err := testbed.StartProcess(nil, server, logFile)
	e2e.NoError(t, err)
	t.Cleanup(process.Kill)
	e2e.Await(t, "the provider", func() bool {
		log, err := os.ReadFile(logFile)
		if e2e.NoError(t, err); !process.Running() {
			t.Fatalf("the provider has exited:\n%s", log)
		}
		issuer = strings.TrimPrefix(regexp.MustCompile(`issuer: \S+`).FindString(string(log)), "issuer: ")
		return issuer != ""
	})
	return issuer, func(list string) { e2e.NoError(t, os.WriteFile(filepath.Join(dir, "groups"), []byte(list), 0o600)) }
}

// clickAndAwait clicks a button that leads to another page.
func clickAndAwait(t *testing.T, b *browser.Browser, button, want string) {
	t.Helper()
	e2e.NoError(t, b.Click(button))
	e2e.Await(t, want, func() bool { return b.WaitForText(want) == nil }) // a navigation interrupts scripts
}

func TestLoginAndOffboardingWithRealProvider(t *testing.T) {
	c := e2e.StartCluster(t, 1)
	node, ui := c.Nodes[0], "https://"+c.Nodes[0].API()+"/"
	c.TLSClient(node)
	issuer, setGroups := startRealProvider(t, ui, "http://localhost:8250/")
	admin := func(line string) string { return node.AsAdmin(strings.Fields(line)...) }
	secret := filepath.Join(t.TempDir(), "secret")
	e2e.NoError(t, os.WriteFile(secret, []byte("secret"), 0o600))
	admin("user sso set corp --issuer " + issuer + " --client-id muster --scopes groups --client-secret-file " + secret)
	admin("user sso rule set corp shop --claim groups=shop --role deployer --group /shop")
	admin("user sso rule set corp bank --claim groups=bank --role deployer --group /bank")
	setGroups("shop bank")

	b := e2e.OpenBrowser(t, 1280, 800)
	e2e.NoError(t, b.DevTools("Security.setIgnoreCertificateErrors", map[string]any{"ignore": true}, nil))
	e2e.NoError(t, b.Open(ui))
	clickAndAwait(t, b, "Continue with corp", "Sign-in")
	e2e.NoError(t, b.Fill("[name=login]", "ann"))
	e2e.NoError(t, b.Fill("[name=password]", "any"))
	clickAndAwait(t, b, "Sign-in", "Authorize")
	clickAndAwait(t, b, "Continue", "Continue in /bank")
	clickAndAwait(t, b, "Continue in /shop", "deployer in /shop")

	login := "login " + node.API() + " --ca " + c.CAFile() + " --callback-host localhost --sso corp"
	cli := ssoClient{t, login, []string{"XDG_CONFIG_HOME=" + t.TempDir()}}
	visit := func(page string) string {
		e2e.NoError(t, b.Open(page))
		e2e.NoError(t, b.WaitForText("Return to your terminal"))
		return ""
	}
	cli.expect(login, "You are in the groups /bank, /shop", visit)
	const inBank = "corp+ann@example.com+rule=bank (deployer in group /bank)"
	cli.expect(login+" --group /shop --name shop", "Logged in as corp+ann@example.com (deployer in group /shop)", visit)
	cli.expect(login+" --group /bank --name bank", inBank, visit)
	cli.expect("user whoami --context shop", "deployer in group /shop", nil)
	cli.expect("user whoami --context bank", inBank, nil)
	e2e.NoError(t, b.Open(ui))
	e2e.NoError(t, b.WaitForText("deployer in /shop")) // the browser's token is still valid too
	if list := admin("user token list corp+ann@example.com"); strings.Count(list, "corp+ann@example.com") != 4 {
		t.Errorf("want the tokens of both groups in:\n%s", list)
	}

	setGroups("bank")
	cli.expect(login+" --name other", "deployer in group /bank", visit)
	awaitRevocation := func(whoami string) {
		e2e.Await(t, "the revocation", func() bool { return strings.Contains(cli.output(whoami, nil), "revoked") })
	}
	awaitRevocation("user whoami --context shop")
	cli.expect("user whoami --context bank", inBank, nil)

	setGroups("alumni")
	e2e.NoError(t, b.Open(ui))
	clickAndAwait(t, b, "Continue with corp", `"groups" is "alumni"`)
	awaitRevocation("user whoami")
	awaitRevocation("user whoami --context bank")
	node.AwaitText("rule=shop no longer matches", "cluster", "audit", "--user", "corp+ann@example.com")

	setGroups("bank")
	cli.expect(login, "deployer in group /bank", visit)
	e2e.NoError(t, b.Open(ui))
	clickAndAwait(t, b, "Continue with corp", "deployer in /bank")
	admin("user rm corp+ann@example.com")
	awaitRevocation("user whoami")
	e2e.NoError(t, b.WaitForText("Continue with corp"))
}
