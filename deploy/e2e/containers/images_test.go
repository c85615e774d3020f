package containers

import (
	"os"
	"path/filepath"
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
	agentv1 "muster/offers/mesos/agent"
	"muster/offers/mesos/master"
)

// imageTask returns a task that runs its image's entrypoint.
func imageTask(o *mesos.Offer, id string, c *mesos.ContainerInfo, arguments ...string) *mesos.TaskInfo {
	t := e2e.ShellTask(o, id, "")
	t.Command = &mesos.CommandInfo{Shell: new(false), Arguments: arguments, Environment: &mesos.Environment{
		Variables: []*mesos.Environment_Variable{{Name: new("OWN"), Value: new("task")}},
	}}
	t.Container = c
	return t
}

func mesosImage(name string) *mesos.ContainerInfo {
	return &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Mesos: &mesos.ContainerInfo_MesosInfo{
		Image: &mesos.Image{Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: &name}},
	}}
}

func dockerImage(name string, parameters ...string) *mesos.ContainerInfo {
	info := &mesos.ContainerInfo_DockerInfo{Image: &name}
	for _, p := range parameters {
		key, value, _ := strings.Cut(p, "=")
		info.Parameters = append(info.Parameters, &mesos.Parameter{Key: &key, Value: &value})
	}
	return &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: info}
}

// Containers of the types MESOS and DOCKER both run images from an image registry, and apply the image's configuration.
// Each image is pulled only once. A failed pull reports the reason.
func TestTasksRunImages(t *testing.T) {
	t.Parallel()
	r := registry.New(t)
	config := v1.Config{
		Entrypoint: []string{"/look", "args", "--", "cwd", "--", "id", "--", "env", "OWN", "--", "env", "IMAGE", "--", "ls", "/", "--"},
		Cmd:        []string{"cat", "/etc/passwd"}, Env: []string{"OWN=image", "IMAGE=image"}, WorkingDir: "/srv", User: "ann",
	}
	users := registry.Layer(t, registry.File{Name: "etc/passwd", Body: "ann:x:700:701::/:/x\n"})
	full := r.Push("tests/look:1", registry.LookImage(t, config, users))
	r.Push("private/look:1", registry.LookImage(t, config, users))
	saved := t.TempDir()
	tag, err := name.NewTag("saved:2")
	if err == nil {
		err = tarball.WriteToFile(filepath.Join(saved, "saved:2.tar"), tag, registry.LookImage(t, v1.Config{Cmd: []string{"/look", "args"}}))
	}
	if err != nil {
		t.Fatal(err)
	}
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 1, Args: []string{"--docker-registry", saved}})
	d := c.AwaitLeader()
	f := e2e.Subscribe(t, d, client.JSON, nil)
	run := func(tasks ...func(*mesos.Offer) *mesos.TaskInfo) {
		t.Helper()
		o := f.TakeOffer(d.IP)
		var infos []*mesos.TaskInfo
		for _, make := range tasks {
			infos = append(infos, make(o))
		}
		f.ApplyOperations(o, client.Launch(infos...))
	}
	of := func(id string, c *mesos.ContainerInfo, arguments ...string) func(*mesos.Offer) *mesos.TaskInfo {
		return func(o *mesos.Offer) *mesos.TaskInfo { return imageTask(o, id, c, arguments...) }
	}

	const sees = "args -- cwd -- id -- env OWN -- env IMAGE -- ls / -- "
	const rest = "\n/srv\nuid=700 gid=701 groups=[]\nOWN=task\nIMAGE=image\ndev etc look mnt proc srv sys tmp\n"
	run(of("mesos", mesosImage(full)), of("docker", dockerImage(full, "workdir=/own", "user=5:6"), "cat", "/none"))
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "mesos", "docker")
	d.AwaitSandboxFile(f.ID(), "mesos", "stdout", "/look "+sees+"cat /etc/passwd"+rest+"ann:x:700:701::/:/x\n")
	d.AwaitSandboxFile(f.ID(), "docker", "stdout", "/look "+sees+"cat /none\n/own\nuid=5 gid=6 groups=[]\nOWN=task\nIMAGE=image\n.dockerenv dev etc look mnt own proc sys tmp\ncat: open /none: no such file or directory\n")
	if n := r.Requests("GET /v2/tests/look/blobs/"); n != 3 {
		t.Errorf("two concurrent tasks fetched %d blobs, want a configuration and two layers", n)
	}

	// Point the tag at a new image. Only tasks that disable the image cache must get the new image.
	r.Push("tests/look:1", registry.LookImage(t, v1.Config{Entrypoint: []string{"/look", "moved"}}))
	fresh := mesosImage(full)
	fresh.GetMesos().GetImage().Cached = new(false)
	r.RequireAuth("ann:s3cret")
	private := func(account string) *mesos.ContainerInfo {
		c := mesosImage(r.Host + "/private/look:1")
		if account != "" {
			c.GetMesos().GetImage().GetDocker().Config = &mesos.Secret{Type: mesos.Secret_VALUE.Enum(),
				Value: &mesos.Secret_Value{Data: []byte(registry.DockerConfig(r.Host, account))}}
		}
		return c
	}
	fresh.GetMesos().GetImage().GetDocker().Config = private("ann:s3cret").GetMesos().GetImage().GetDocker().GetConfig()
	// Try invalid credentials first, because any task can use an image once it has been pulled.
	run(of("wrong", private("ann:wr0ng")), of("nobody", private("")),
		of("privileged", &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{Image: &full, Privileged: new(true)}}))
	f.AwaitState(mesos.TaskState_TASK_FAILED, "wrong", "nobody", "privileged")
	run(of("fresh", fresh), of("saved", mesosImage("saved:2")), of("right", private("ann:s3cret")))
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "fresh", "saved", "right")
	d.AwaitSandboxFile(f.ID(), "fresh", "stdout", "/look moved\n")
	d.AwaitSandboxFile(f.ID(), "saved", "stdout", "/look args\n")
	for id, why := range map[string]string{"wrong": `it rejected the credentials of user "ann"`, "nobody": "401 Unauthorized by registry " + r.Host, "privileged": "allow_privileged"} {
		if s := f.Status(id); !strings.Contains(s.GetMessage(), why) || s.GetReason() != mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED {
			t.Errorf("%s: %v", id, s)
		}
	}
	reported := string(d.CLI("task", "list", "--all", "--api", d.API(), "-o", "json")) + d.LogTail(1<<20)
	for _, secret := range []string{"s3cret", "wr0ng", "YW5uOn"} {
		if strings.Contains(reported, secret) {
			t.Errorf("the output contains the password")
		}
	}

	// Images in use survive a daemon crash and a prune. Unused images are deleted.
	run(of("stays", mesosImage(full), "--", "sleep"))
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "stays")
	d.RestartWith(append(d.Args, "--allow-privileged")...)
	c.AwaitLeader()
	var left struct {
		Images []struct {
			Names      []string
			Size       int64
			Containers []string
		}
	}
	e2e.ParseJSON(t, d.CLI("image", "prune", "--exclude", "saved:2", "--api", d.API(), "-o", "json"), &left)
	if len(left.Images) != 2 {
		t.Errorf("images after pruning = %+v, want 2 images", left)
	}
	for _, i := range left.Images {
		if i.Size < 1<<20 || len(i.Names) != 1 || (i.Names[0] == full) != (len(i.Containers) == 1) {
			t.Errorf("left %+v", i)
		}
	}
	g := e2e.Subscribe(t, d, client.JSON, nil)
	o, mighty := g.TakeOffer(d.IP), dockerImage(full, "cap-drop=SYS_TIME")
	mighty.GetDocker().Privileged = new(true)
	g.ApplyOperations(o, client.Launch(imageTask(o, "mighty", mighty, "--", "cat", "/proc/self/status", "--", "attempt", "mount", "--", "attempt", "set the clock")))
	g.AwaitState(mesos.TaskState_TASK_FINISHED, "mighty")
	if out := d.AwaitSandboxFile(g.ID(), "mighty", "stdout", "clock: "); !strings.Contains(out, "NoNewPrivs:\t0\n") || !strings.Contains(out, "mount: done\n") || !strings.Contains(out, "clock: EPERM\n") {
		t.Errorf("unexpected output of a privileged task:\n%s", out)
	}
	// Tear down the frameworks through the operator API, because their streams were closed when the daemon was killed.
	for _, f := range []*e2e.Framework{f, g} {
		end := &master.Call{Type: master.Call_TEARDOWN.Enum(), Teardown: &master.Call_Teardown{FrameworkId: f.Session.FrameworkID()}}
		if _, err := d.ClientAt(d.API(), client.JSON).Master(t.Context(), end); err != nil {
			t.Fatal(err)
		}
	}
	unused := func() bool {
		entries, err := os.ReadDir(filepath.Join(d.Dir, "images", "containers"))
		return err == nil && len(entries) == 0
	}
	e2e.Await(t, "no container to have an image", unused)
	if out := string(d.CLI("run", "--image", full, "--network", "host", "--follow", "--api", d.API(), "--", "/look", "args", "by hand")); !strings.Contains(out, "/look args by hand") {
		t.Errorf("unexpected output of muster run: %q", out)
	}
	e2e.Await(t, "no container to have an image again", unused)
	if _, err := d.ClientAt(d.AgentAPI(), client.JSON).Agent(t.Context(), &agentv1.Call{Type: agentv1.Call_PRUNE_IMAGES.Enum()}); err != nil {
		t.Error(err)
	}
	if layers, err := os.ReadDir(filepath.Join(d.Dir, "images", "layers")); len(layers) > 0 || err != nil {
		t.Errorf("left %v, %v", layers, err)
	}
}
