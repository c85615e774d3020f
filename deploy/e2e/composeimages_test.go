//go:build release

package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"muster/deploy/e2e/cluster"
	"muster/isolate/isolatetest"
	"muster/isolate/isolatetest/registry"
)

func TestComposeDeploysTagOnlyAfterPull(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	startComposeCluster(t)
	r, p := registry.New(t), newComposeProject(t)
	first := checkedImage(t, "1")
	kept, always := r.Push("kept:1", first), r.Push("always:1", first)
	file := `kept: {image: "` + kept + `"}, always: {image: "` + always + `", pull_policy: always}`
	p.up(file, "")
	second := checkedImage(t, "2")
	r.Push("kept:1", second)
	r.Push("always:1", second)
	p.up(file, "")
	p.expect("kept", "echo $V", "1")
	p.expect("always", "echo $V; >/tmp/running", "2")
	output(t, "image", "pull", kept)
	p.up(file, "")
	p.expect("kept", "echo $V", "2")
	p.expect("always", "echo /tmp/*", "/tmp/running")
	r.Push("always:1", first)
	p.run("restart", "always")
	p.expect("always", "echo $V /tmp/*", "2 /tmp/running")
	r.Push("kept:1", first)
	p.run("up", "--pull", "always")
	p.expect("kept", "echo $V", "1")
}

func TestComposeAppliesDockerDefaultsOnlyWithAnUpdate(t *testing.T) {
	earlier := earlierMuster(t)
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	startComposeCluster(t)
	pushCheckedImage(t, "1")
	p := newComposeProject(t)
	noError(t, os.WriteFile(filepath.Join(filepath.Dir(p.file), "key.pem"), []byte("key"), 0o600))
	const web = `web: {image: checked, volumes: ["./key.pem:/key:ro"], cpu_shares: 512, stdin_open: true`
	p.write(web+"}", "")
	_, err := cluster.Run(t.Context(), earlier, "compose", "-f", p.file, "up")
	noError(t, err)
	p.expect("web", ">/tmp/running", "")
	p.up(web+"}", "")
	p.expect("web", "echo /tmp/*; stat -c %a /key", "/tmp/running 444")
	p.up(web+", environment: [A=1]}", "")
	p.expect("web", "hostname; stat -c %a /key", "shop-web-1 600")
	if plan := p.run("plan"); plan != "no changes\n" {
		t.Errorf("got the plan:\n%s", plan)
	}
}
