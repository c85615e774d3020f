package containers

import (
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest/registry"
	"muster/node/client"
	"muster/offers/mesos"
)

// A pushed image runs on a node that does not store it, and a layer from an image registry is downloaded only once.
func TestImagesArePushedAndShared_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 4, Args: []string{"--cluster-network", "off"}})
	d := c.AwaitLeader()
	image := func(at *e2e.Node, args ...string) []byte {
		return at.CLI(slices.Concat([]string{"image"}, args, []string{"--api", at.API()})...)
	}
	push := func(version string) (result struct {
		Size, Uploaded int64
		Nodes          []string
	}) {
		file := filepath.Join(t.TempDir(), "app.tar")
		img := registry.LookImage(t, v1.Config{Entrypoint: []string{"/look", "cat", "/version"}},
			registry.Layer(t, registry.File{Name: "version", Body: version}))
		if err := tarball.WriteToFile(file, name.MustParseReference("registry.invalid/app:1"), img); err != nil {
			t.Fatal(err)
		}
		e2e.ParseJSON(t, image(c.OtherNode(d), "push", file, "-o", "json"), &result)
		return result
	}
	if first := push("one\n"); first.Uploaded != first.Size || len(first.Nodes) != 3 {
		t.Fatalf("first push: %+v, want a complete upload and three copies", first)
	}
	second := push("two\n")
	if second.Uploaded > 4096 || len(second.Nodes) != 3 {
		t.Fatalf("second push: %+v, want only the changed layer and three copies", second)
	}
	f := e2e.Subscribe(t, d, client.JSON, nil)
	for _, n := range c.Machines {
		o := f.TakeOffer(n.IP)
		f.ApplyOperations(o, client.Launch(imageTask(o, n.Name, mesosImage("registry.invalid/app:1"))))
		f.AwaitState(mesos.TaskState_TASK_FINISHED, n.Name)
		c.Node(n, nil).AwaitSandboxFile(f.ID(), n.Name, "stdout", "two\n")
	}
	if list := string(image(d, "list")); !strings.Contains(list, strings.Join(second.Nodes, ", ")) {
		t.Errorf("the list does not show the holders %v:\n%s", second.Nodes, list)
	}
	image(d, "rm", "registry.invalid/app:1")
	var left []any
	if err := d.GetJSON(t.Context(), "/muster/v1/images/pushed", &left); err != nil || len(left) != 0 {
		t.Errorf("pushed images after rm: %v, %v", left, err)
	}

	r, layer := registry.New(t), registry.Layer(t, registry.File{Name: "a", Body: "shared"})
	digest, err := layer.Digest()
	if err != nil {
		t.Fatal(err)
	}
	r.Intercept = func(w http.ResponseWriter, q *http.Request) bool {
		again := strings.HasSuffix(q.URL.Path, digest.String()) && r.Requests(digest.String()) > 1
		if again {
			http.Error(w, "the layer has already been downloaded", http.StatusGone)
		}
		return again
	}
	image(d, "pull", r.Push("shared:1", registry.Image(t, v1.Config{}, layer)), "node1", "node2", "node3", "node4")
}

func TestRestartWithPullRunsTheNewImage(t *testing.T) {
	t.Parallel()
	d, r := e2e.StartClusterWith(t, testbed.Config{Nodes: 1}).AwaitLeader(), registry.New(t)
	base, err := tarball.ImageFromPath(e2e.ComposeImage(t), nil)
	e2e.NoError(t, err)
	layers, err := base.Layers()
	e2e.NoError(t, err)
	push := func(version string) string {
		return r.Push("app:latest", registry.Image(t, v1.Config{Env: []string{"PATH=/bin", "VERSION=" + version}}, layers...))
	}
	d.RunService(`{id: /shop/app, cpus: 0.1, mem: 32, cmd: exec sleep 1000, container: {docker: {image: "` +
		push("one") + `"}}}`)
	push("two")
	d.CLI("service", "restart", "shop/app", "--pull", "--api", d.API())
	e2e.Await(t, "an instance with the new image", func() bool {
		out, err := e2e.TryCLI("task", "exec", "--api", d.API(), "shop/app", "--", "sh", "-c", "echo $VERSION")
		return err == nil && string(out) == "two\n"
	})
}

// The leader denies a worker's push only after the response has begun with status 200.
func TestDeniedPushIsAuditedAsDenied(t *testing.T) {
	t.Parallel()
	c := e2e.StartUnsecuredCluster(t, testbed.Config{Nodes: 2, Voters: 1, Args: []string{"--cluster-network", "off"}}) // a secured worker would not forward the push
	voter, worker := c.Nodes[0], c.Nodes[1]
	leave := func() {
		worker.CLI("node", "leave", "--drain", "--api", worker.API())
		e2e.Await(t, "the node's daemon to exit", func() bool { return !worker.Running() })
	}
	leave()
	worker.CLI("join", voter.NewJoinToken("--role", "worker").Token, "--dir", worker.Dir, "--name", worker.Name, "--no-mdns")
	worker.MustStart()
	c.AwaitLeader()

	file, img := filepath.Join(t.TempDir(), "app.tar"), registry.LookImage(t, v1.Config{})
	e2e.NoError(t, tarball.WriteToFile(file, name.MustParseReference("registry.invalid/app:1"), img))
	admin := worker.As(e2e.Caller{Node: voter}.Must("user", "add", "ann", "--role", "admin"))
	admin.AwaitStatus(http.StatusOK)
	e2e.Caller{Node: worker}.MustFail("its role is worker", "image", "push", file) // as the worker's root
	admin.Must("image", "push", file)
	statuses := map[string]int{}
	e2e.Await(t, "the records of both pushes", func() bool {
		var records []struct {
			User, Action string
			Status       int
		}
		e2e.ParseJSON(t, []byte(admin.Must("cluster", "audit", "-o", "json")), &records)
		for _, r := range records {
			if strings.HasPrefix(r.Action, "POST /muster/v1/images/push") {
				statuses[r.User] = r.Status
			}
		}
		return len(statuses) == 2
	})
	if statuses["muster:root"] != http.StatusForbidden || statuses["ann"] != http.StatusOK {
		t.Errorf("the audit log has the statuses %v, want 403 for root and 200 for ann", statuses)
	}
	leave()
}
