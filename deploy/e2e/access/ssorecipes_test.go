package access

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// pipelineJob has the fields of a job in GitHub Actions, GitLab and Bitbucket Pipelines.
type pipelineJob struct {
	Permissions map[string]string
	Steps       []struct{ Run string }
	IDTokens    map[string]struct{ Aud string } `yaml:"id_tokens"`
	OIDC        *struct{ Audiences []string }
	Script      []string
}

// allMatches returns the first group of each match of a pattern.
func allMatches(pattern, text string) (found []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, match[1])
	}
	return found
}

// runScript runs a shell script in which muster is the binary under test.
func runScript(t *testing.T, script string, env ...string) (string, error) {
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", `muster() { "$0" "$@"; }`+"\n"+script, e2e.Binary)
	cmd.Env = env
	out, err := cmd.CombinedOutput()
	t.Logf("%s\n%s", script, out)
	return string(out), err
}

// The recipes run as written, except that host1 becomes the node's address.
func TestSingleSignOnRecipesWorkAsWritten(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	page, err := os.ReadFile(e2e.SourcePath("deploy/docs/operations/sso.md"))
	e2e.NoError(t, err)
	proxy := startProviderProxy(t)
	c := e2e.StartClusterWith(t, testbed.Config{Env: proxy.env})
	node := c.Nodes[0]
	c.TLSClient(node)
	t.Chdir(filepath.Dir(c.CAFile()))
	e2e.NoError(t, os.WriteFile("secret.txt", []byte("secret\n"), 0o600))
	asAdmin := []string{"MUSTER_API=" + node.API(), "MUSTER_CA=ca.pem", "MUSTER_TOKEN=" + c.AdminToken}

	sections := strings.Split(strings.ReplaceAll(string(page), "host1", node.API()), "\n### ")
	if len(sections)-1 != len(mockProviders) {
		t.Fatalf("the page has %d recipes for %d mocks", len(sections)-1, len(mockProviders))
	}
	login := allMatches(`(?m)^    muster (login .*)`, sections[0])[0]
	for _, section := range sections[1:] {
		name, recipe, _ := strings.Cut(section, "\n")
		t.Run(name, func(t *testing.T) {
			m, found := mockProviders[name]
			setup := strings.Join(allMatches(`(?m)^    (.*)`, recipe), "\n")
			if out, err := runScript(t, setup, asAdmin...); !found || err != nil || strings.Contains(out, "warning") {
				t.Fatalf("the recipe has no mock, causes a warning or fails: %v", err)
			}
			defer node.AsAdmin("user", "sso", "rm", allMatches(`sso set (\S+)`, setup)[0])
			for _, a := range m.accounts {
				if jobs := allMatches("(?s)```yaml\n(.*?)```", recipe); len(jobs) > 0 {
					proxy.runJob(t, m, a, jobs[0])
					continue
				}
				line := login + " " + strings.Join(allMatches("log in with\\s`(.*?)`", recipe), " ")
				person := ssoClient{T: t, env: []string{"XDG_CONFIG_HOME=" + t.TempDir()}}
				person.expect(line, a.want, func(address string) string { return proxy.authorize(t, m, a, address) })
			}
		})
	}

	out, err := runScript(t, `muster user sso set g --issuer https://accounts.google.com --client-id ID
		muster user sso rule set g all --claim 'email=*@example.com' --role viewer`, asAdmin...)
	if err == nil || !strings.Contains(out, "add --claim hd=DOMAIN") {
		t.Errorf("got %v, want a new cluster to reject a rule without hd", err)
	}
}

// runJob runs a pipeline's job with the ID tokens that its definition requests.
func (p *providerProxy) runJob(t *testing.T, m mockProvider, a mockAccount, definition string) {
	var job pipelineJob
	decoder := yaml.NewDecoder(strings.NewReader(definition))
	decoder.KnownFields(true)
	e2e.NoError(t, decoder.Decode(&job))
	sign := func(audience any) string {
		token, err := p.sign(m, audience, a.idToken)
		if err != nil {
			t.Error(err)
		}
		return token
	}
	env := []string{"XDG_CONFIG_HOME=" + t.TempDir()}
	for variable, token := range job.IDTokens {
		env = append(env, variable+"="+sign(token.Aud))
	}
	if job.OIDC != nil {
		audiences := append([]string{"ari:cloud:bitbucket::workspace/WORKSPACE"}, job.OIDC.Audiences...)
		env = append(env, "BITBUCKET_STEP_OIDC_TOKEN="+sign(audiences))
	}
	if job.Permissions["id-token"] == "write" {
		runner := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprintf(w, `{"value":%q}`, sign(r.FormValue("audience")))
		}))
		defer runner.Close()
		env = append(env, "ACTIONS_ID_TOKEN_REQUEST_URL="+runner.URL+"?api-version=2.0")
	}
	for _, step := range job.Steps {
		job.Script = append(job.Script, step.Run)
	}
	out, err := runScript(t, strings.Join(job.Script, "\n"), env...)
	if !strings.Contains(out, a.want) || (err == nil) != (a.want == admittedToShop) {
		t.Errorf("got %v, want %q in the output", err, a.want)
	}
}
