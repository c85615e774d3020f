package executor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/isolate/image/registryconfig"
)

func TestRegistryFilesFollowMirrorsAndSettings(t *testing.T) {
	r := &registryFiles{
		dir: t.TempDir(), pushedURL: "http://pushed", mirrors: map[string]string{"*": "https://any", "lab:5000": "http://lab:5000"},
		settings: registryconfig.Settings{
			Insecure: []string{"lab:5000"}, CAs: "BEGIN CERTIFICATE",
			Auths: map[string]registryconfig.Account{"lab:5000": {Username: "u", Password: "p"}},
		},
	}
	shorten := strings.NewReplacer("\n"+`capabilities = ["pull", "resolve"]`, "", "\n", " ", `"`, "", "host.", "", r.caPath(), "CA")
	expect := func(files map[string]string) {
		t.Helper()
		if err := r.write(); err != nil {
			t.Fatal(err)
		}
		for name, want := range files {
			text, err := os.ReadFile(filepath.Join(r.dir, name))
			if got := strings.TrimSpace(shorten.Replace(string(text))); got != want {
				t.Errorf("%s: got %q, %v; want %q", name, got, err, want)
			}
		}
	}
	expect(map[string]string{
		"_default/hosts.toml": "ca = CA [http://pushed] [https://any] ca = CA",
		"lab:5000/hosts.toml": "skip_verify = true [http://pushed] [http://lab:5000] [https://lab:5000] skip_verify = true",
		"config.json":         "{auths:{lab:5000:{username:u,password:p}}}",
	})
	r.mirrors, r.settings = nil, registryconfig.Settings{}
	expect(map[string]string{"_default/hosts.toml": "[http://pushed]", "lab:5000/hosts.toml": "", "config.json": "{}"})
}

func TestCredentialsSurviveHelperFailureButNotRemoval(t *testing.T) {
	r := &registryFiles{}
	r.replaceSettings(registryconfig.Settings{Auths: map[string]registryconfig.Account{"a": {Password: "p"}, "b": {Password: "q"}}})
	r.replaceSettings(registryconfig.Settings{Unavailable: []string{"a", "c"}})
	if got := r.settings.Auths; len(got) != 1 || got["a"].Password != "p" {
		t.Errorf("got %v, want only the account for a", got)
	}
}

func TestMirrorPathIsAPrefixOfRepositories(t *testing.T) {
	const capabilities = `capabilities = ["pull", "resolve"]` + "\n"
	const prefixed = `[host."https://m/v2/cache"]` + "\n" + capabilities + "override_path = true\n"
	for mirror, want := range map[string]string{
		"https://m/cache":    prefixed,
		"https://m/cache/":   prefixed,
		"https://m/v2/cache": prefixed,
		"https://m/":         `[host."https://m/"]` + "\n" + capabilities,
		"https://m/proxy/v2": `[host."https://m/proxy/v2"]` + "\n" + capabilities,
	} {
		r := &registryFiles{mirrors: map[string]string{"docker.io": mirror}}
		if got := r.hostsFile("docker.io"); got != want {
			t.Errorf("%s: got %q, want %q", mirror, got, want)
		}
	}
}
