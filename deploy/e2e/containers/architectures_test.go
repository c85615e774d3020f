package containers

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest/registry"
	"muster/node/client"
	"muster/offers/mesos/master"
)

// One node claims another architecture with an attribute. It could run the images, but must get none of them.
func TestTasksGoToNodesThatRunTheirImage(t *testing.T) {
	t.Parallel()
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 2, Args: []string{"--cluster-network", "off"}})
	native := c.AwaitLeader()
	foreign := c.OtherNode(native)
	foreign.RestartWith("--cluster-network", "off", "--attributes", "muster.arch:riscv64")
	c.AwaitLeader()
	e2e.Await(t, "both nodes to register", func() bool {
		r, err := native.ClientAt(native.API(), client.JSON).Get(t.Context(), master.Call_GET_AGENTS)
		agents := r.GetGetAgents().GetAgents()
		return err == nil && len(agents) == 2 && strings.Contains(fmt.Sprint(agents), "riscv64")
	})

	base, err := tarball.ImageFromPath(e2e.ComposeImage(t), nil)
	e2e.NoError(t, err)
	layers, err := base.Layers()
	e2e.NoError(t, err)
	img := registry.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, layers...)
	images := registry.New(t)
	external := images.Push("app:1", img)
	app := func(id, image, more string) string {
		return fmt.Sprintf(`{id: %s, cpus: 0.1, mem: 32, cmd: exec sleep 1000, container: {docker: {image: %q}}, %s}`,
			id, image, more)
	}

	native.RunService(app("global", external, "mode: global"))
	skipped := fmt.Sprintf("is for linux/%s, but the node is riscv64: %s", runtime.GOARCH, foreign.IP)
	native.AwaitText(skipped, "service", "show", "global")

	config, err := img.ConfigFile()
	e2e.NoError(t, err)
	config = config.DeepCopy()
	config.Architecture = "s390x"
	mainframe, err := mutate.ConfigFile(img, config)
	e2e.NoError(t, err)

	// A job has no digest, so the leader looks up its tag.
	job := filepath.Join(t.TempDir(), "job.yaml")
	text := fmt.Sprintf(`{id: report, run: {cpus: 0.1, mem: 32, cmd: "true", docker: {image: %q}}}`,
		images.Push("app:s390x", mainframe))
	e2e.NoError(t, os.WriteFile(job, []byte(text), 0o600))
	native.AsAdmin("job", "run", job)
	native.AsAdmin("job", "start", "report")
	native.AwaitText("is for linux/s390x, but the node is", "job", "show", "report")

	const pushed = "registry.invalid/app:s390x"
	archive := filepath.Join(t.TempDir(), "app.tar")
	e2e.NoError(t, tarball.WriteToFile(archive, name.MustParseReference(pushed), mainframe))

	native.As(native.Token).MustFail("the image is for linux/s390x, but the nodes are "+runtime.GOARCH,
		"image", "push", archive)
	native.AsAdmin("image", "push", archive, "--platform", "linux/s390x")
	native.As(native.Token).MustFail("the image is for linux/s390x", "run", "--image", pushed, "--", "true")
	native.RunService(app("waiting", pushed, "instances: 1"), "--wait=false")
	native.AwaitText("is for linux/s390x, but the node is "+runtime.GOARCH, "service", "show", "waiting")
}
