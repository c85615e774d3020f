//go:build release

package compose

import (
	"testing"

	"muster/deploy/e2e"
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
