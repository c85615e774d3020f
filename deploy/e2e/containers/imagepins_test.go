package containers

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest/registry"
)

func TestAllInstancesOfAVersionRunOneImage_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 2, Args: []string{"--cluster-network", "off"}})
	d, r := c.AwaitLeader(), registry.New(t)
	cli := func(args ...string) string { return string(d.CLI(append(args, "--api", d.API())...)) }
	base, err := tarball.ImageFromPath(e2e.ComposeImage(t), nil)
	e2e.NoError(t, err)
	layers, err := base.Layers()
	e2e.NoError(t, err)
	const pushed = "registry.invalid/app:prod"
	publish := func(version string) (digest v1.Hash) {
		img := registry.Image(t, v1.Config{Env: []string{"PATH=/bin", "VERSION=" + version}}, layers...)
		r.Push("app:prod", img)
		file := filepath.Join(t.TempDir(), "app.tar")
		e2e.NoError(t, tarball.WriteToFile(file, name.MustParseReference(pushed), img))
		cli("image", "push", file)
		digest, err := img.Digest()
		e2e.NoError(t, err)
		return digest
	}
	expect := func(service, version string) {
		t.Helper()
		var shown struct {
			Tasks []struct {
				ID         string
				Containers []struct{ TaskID string }
			}
		}
		if e2e.ParseJSON(t, []byte(cli("service", "show", service, "-o", "json")), &shown); len(shown.Tasks) != 2 {
			t.Fatalf("%s has the instances %v, want two", service, shown.Tasks)
		}
		for _, task := range shown.Tasks {
			if len(task.Containers) > 0 {
				task.ID = task.Containers[0].TaskID
			}
			if got := d.CLI("task", "exec", "--api", d.API(), task.ID, "--", "sh", "-c", "echo $VERSION"); string(got) != version+"\n" {
				t.Errorf("%s runs version %q, want %s", task.ID, got, version)
			}
		}
	}
	first, tag := publish("one"), r.Host+"/app:prod"
	app := func(id, image, more string) string {
		return fmt.Sprintf(`{id: %s, cpus: 0.1, mem: 32, cmd: exec sleep 1000, container: {docker: {image: %q}}, %s}`,
			id, image, more)
	}
	const spread = "constraints: [[hostname, UNIQUE]]"
	d.RunService(app("global", tag, fmt.Sprintf("mode: global, constraints: [[hostname, IS, %q]]", d.IP)))
	d.RunService(app("pushed", pushed, spread))
	d.RunService(fmt.Sprintf(`{id: /pod, containers: [{name: main, resources: {cpus: 0.1, mem: 32},
		image: {kind: DOCKER, id: %q}, exec: {command: {shell: exec sleep 1000}}}]}`, tag))
	publish("two")
	d.RunService(app("global", tag, "mode: global"))
	cli("service", "scale", "pushed", "2")
	cli("service", "scale", "pod", "2")
	for _, service := range []string{"global", "pushed", "pod"} {
		expect(service, "one")
	}
	if shown := cli("service", "show", "global"); !strings.Contains(shown, tag+"@"+first.String()) {
		t.Errorf("the digest %s is not shown:\n%s", first, shown)
	}

	cli("service", "restart", "pod")
	expect("pod", "one")
	cli("service", "restart", "global", "--pull")
	expect("global", "two")
	cli("service", "rollback", "global")
	expect("global", "one")
	cli("image", "pull", tag)
	cli("service", "restart", "global")
	expect("global", "two")
	cli("service", "restart", "pushed")
	expect("pushed", "two")
	publish("three")
	if list := cli("image", "list"); strings.Count(list, "-replaced-") != 1 {
		t.Errorf("want only the replaced image that is in use:\n%s", list)
	}
}
