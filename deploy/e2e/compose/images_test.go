//go:build release

package compose

import (
	"os"
	"path/filepath"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/release"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest/registry"
)

func TestComposeDeploysTagOnlyAfterPull(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	r, p := registry.New(t), e2e.NewComposeProject(t)
	first := checkedImage(t, "1")
	kept, always := r.Push("kept:1", first), r.Push("always:1", first)
	file := `kept: {image: "` + kept + `"}, always: {image: "` + always + `", pull_policy: always}`
	p.Up(file, "")
	second := checkedImage(t, "2")
	r.Push("kept:1", second)
	r.Push("always:1", second)
	p.Up(file, "")
	p.Expect("kept", "echo $V", "1")
	p.Expect("always", "echo $V; >/tmp/running", "2")
	e2e.CLI(t, "image", "pull", kept)
	p.Up(file, "")
	p.Expect("kept", "echo $V", "2")
	p.Expect("always", "echo /tmp/*", "/tmp/running")
	r.Push("always:1", first)
	p.Run("restart", "always")
	p.Expect("always", "echo $V /tmp/*", "2 /tmp/running")
	r.Push("kept:1", first)
	p.Run("up", "--pull", "always")
	p.Expect("kept", "echo $V", "1")
}

func TestComposeAppliesDockerDefaultsOnlyWithAnUpdate(t *testing.T) {
	earlier := e2e.Release(t, release.Format3)
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	pushCheckedImage(t, "1")
	p := e2e.NewComposeProject(t)
	e2e.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(p.File), "key.pem"), []byte("key"), 0o600))
	const web = `web: {image: checked, volumes: ["./key.pem:/key:ro"], cpu_shares: 512, stdin_open: true`
	p.Write(web+"}", "")
	_, err := testbed.Run(t.Context(), earlier, "compose", "-f", p.File, "up")
	e2e.NoError(t, err)
	p.Expect("web", ">/tmp/running", "")
	p.Up(web+"}", "")
	p.Expect("web", "echo /tmp/*; stat -c %a /key", "/tmp/running 444")
	p.Up(web+", environment: [A=1]}", "")
	p.Expect("web", "hostname; stat -c %a /key", "shop-web-1 600")
	if plan := p.Run("plan"); plan != "no changes\n" {
		t.Errorf("got the plan:\n%s", plan)
	}
}
