package image

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"google.golang.org/protobuf/proto"

	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/diskquota"
	"muster/isolate/isolatetest"
	"muster/isolate/isolatetest/registry"
	"muster/offers/mesos"
)

// The cases follow the tables in Mesos's docs/container-image.md and docs/isolators/docker-runtime.md.
func TestCommandOfTypeMesos(t *testing.T) {
	value, sh := new("value"), new(true)
	no := new(false)
	for _, c := range []struct {
		task *mesos.CommandInfo
		want [4]string // results for images with neither Cmd nor Entrypoint, only Cmd, only Entrypoint, and both
	}{
		{&mesos.CommandInfo{Shell: no}, [4]string{"", "cmd 1", "entry 0", "entry 0 cmd 1"}},
		{&mesos.CommandInfo{Shell: no, Arguments: []string{"x"}}, [4]string{"", "cmd x", "entry 0 x", "entry 0 x"}},
		{&mesos.CommandInfo{Shell: no, Value: value}, [4]string{"=", "=", "=", "="}},
		{&mesos.CommandInfo{Shell: no, Value: value, Arguments: []string{"x"}}, [4]string{"=", "=", "=", "="}},
		{&mesos.CommandInfo{Shell: sh}, [4]string{}},
		{&mesos.CommandInfo{Shell: sh, Arguments: []string{"x"}}, [4]string{}},
		{&mesos.CommandInfo{Shell: sh, Value: value}, [4]string{"=", "=", "=", "="}},
		{nil, [4]string{}},
	} {
		table(t, c.task, c.want, false)
	}
}

// The expected results match the behaviour of `docker run`.
func TestCommandOfTypeDocker(t *testing.T) {
	no, value := new(false), new("value")
	for _, c := range []struct {
		task *mesos.CommandInfo
		want [4]string
	}{
		{&mesos.CommandInfo{Shell: no}, [4]string{"", "cmd 1", "entry 0", "entry 0 cmd 1"}},
		{&mesos.CommandInfo{Shell: no, Arguments: []string{"x"}}, [4]string{"x", "x", "entry 0 x", "entry 0 x"}},
		{&mesos.CommandInfo{Shell: no, Value: value, Arguments: []string{"x"}}, [4]string{"value x", "value x", "entry 0 value x", "entry 0 value x"}},
		{&mesos.CommandInfo{Value: value}, [4]string{"=", "=", "=", "="}},
	} {
		table(t, c.task, c.want, true)
	}
}

func table(t *testing.T, task *mesos.CommandInfo, want [4]string, docker bool) {
	t.Helper()
	for n, r := range []Run{{}, {Cmd: []string{"cmd", "1"}}, {Entrypoint: []string{"entry", "0"}}, {Entrypoint: []string{"entry", "0"}, Cmd: []string{"cmd", "1"}}} {
		got, err := r.command(task, docker)
		text := strings.Join(got.GetArguments(), " ")
		switch {
		case want[n] == "" && errors.Is(err, isolate.ErrStart):
		case want[n] == "=" && err == nil && proto.Equal(got, task):
		case want[n] == text && err == nil && !got.GetShell() && got.GetValue() == got.GetArguments()[0]:
		default:
			t.Errorf("task %v with image %d: got %v %q, error %v; want %q", task, n, got, text, err, want[n])
		}
	}
}

func TestTaskEnvironmentOverridesImage(t *testing.T) {
	r := Run{Env: []string{"PATH=/image", "A=image", "B=image", "MESOS_SANDBOX=/image", "MESOS_OWN=image", "bad", "=bad"}}
	task := &mesos.CommandInfo{Environment: &mesos.Environment{Variables: []*mesos.Environment_Variable{{Name: new("A"), Value: new("task")}}}}
	got := r.environment([]string{"PATH=/node", "A=task", "MESOS_SANDBOX=/mnt", "C=x=y", "USER=root"}, task, "ann", "/home/ann")
	want := []string{"A=task", "B=image", "C=x=y", "HOME=/home/ann", "MESOS_OWN=image", "MESOS_SANDBOX=/mnt", "PATH=/image", "USER=ann"}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

const passwd = "root:x:0:0::/:/x\nann:x:700:701::/:/x\n"

func users(t *testing.T) v1.Layer {
	return registry.Layer(t, registry.File{Name: "etc/passwd", Body: passwd},
		registry.File{Name: "etc/group", Body: "root:x:0:\nann:x:701:\nmore:x:702:ann\n"})
}

func TestFindUserReadsImageFiles(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	dirs := func(above ...v1.Layer) []string {
		layers := append([]v1.Layer{users(t)}, above...)
		return s.layerPaths(s.mustPull(t, Request{Name: r.Push("users", registry.Image(t, v1.Config{}, layers...)), ForceResolve: true}).Layers)
	}
	for who, want := range map[string]*isolate.User{
		"ann": {UID: 700, GID: 701, Groups: []int{702}}, "700": {UID: 700, GID: 701, Groups: []int{702}}, "5": {UID: 5},
		"5:6": {UID: 5, GID: 6}, "ann:more": {UID: 700, GID: 702}, "root": {},
	} {
		got, _, err := findUser(dirs(), who)
		if err != nil || got.UID != want.UID || got.GID != want.GID || !slices.Equal(got.Groups, want.Groups) {
			t.Errorf("%s: %+v %v", who, got, err)
		}
	}
	for name, layer := range map[string]v1.Layer{
		"removed":      registry.Layer(t, registry.File{Name: "etc/.wh.passwd"}),
		"hidden":       registry.Layer(t, registry.File{Name: "etc/.wh..wh..opq"}),
		"all removed":  registry.Layer(t, registry.File{Name: ".wh.etc"}),
		"replaced":     registry.Layer(t, registry.File{Name: "etc/passwd", Body: "bob:x:1:1::/:/x\n"}),
		"link outside": registry.Layer(t, registry.File{Name: "etc/passwd", Type: '2', Link: "../../../../../../../../../../../../nosuch"}),
	} {
		if got, _, err := findUser(dirs(layer), "ann"); !errors.Is(err, isolate.ErrStart) || !strings.Contains(err.Error(), `user "ann" of the image`) {
			t.Errorf("%s: %+v %v", name, got, err)
		}
	}
	linked := registry.Layer(t, registry.File{Name: "etc/passwd", Type: '2', Link: "/opt/users"}, registry.File{Name: "opt/users", Body: passwd})
	if got, _, err := findUser(dirs(linked), "ann"); err != nil || got.UID != 700 {
		t.Errorf("findUser() through a symlink = %+v, %v, want UID 700", got, err)
	}
	// In images built by Nix, /etc is a symlink into the store.
	store := registry.Layer(t, registry.File{Name: "store/etc/passwd", Body: "bob:x:1:1::/:/x\n"})
	etc := registry.Layer(t, registry.File{Name: "etc", Type: '2', Link: "/store/etc"})
	if got, _, err := findUser(dirs(store, etc), "bob"); err != nil || got.UID != 1 {
		t.Errorf("findUser() through a symlink into another layer = %+v, %v, want UID 1", got, err)
	}
}

// container returns a Spec with the given ContainerInfo.
func container(t *testing.T, c *mesos.ContainerInfo) *isolate.Spec {
	return &isolate.Spec{ID: "c1", Container: c, Command: &mesos.CommandInfo{Shell: new(false)}, Sandbox: t.TempDir(), Env: []string{"PATH=/node"}}
}

func mesosImage(name string) *mesos.ContainerInfo {
	return &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Mesos: &mesos.ContainerInfo_MesosInfo{Image: dockerImage(name)}}
}

func dockerImage(name string) *mesos.Image {
	return &mesos.Image{Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: &name}}
}

func parameter(key, value string) *mesos.Parameter { return &mesos.Parameter{Key: &key, Value: &value} }

func TestStepAppliesImageConfig(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	step := s.Step()
	config := v1.Config{Entrypoint: []string{"/look"}, Cmd: []string{"args"}, Env: []string{"PATH=/image"}, WorkingDir: "srv", User: "ann"}
	full := r.Push("x:1", registry.Image(t, config, users(t)))
	spec := container(t, mesosImage(full))
	spec.Container.Volumes = []*mesos.Volume{
		{Mode: mesos.Volume_RO.Enum(), ContainerPath: new("img"), Image: dockerImage(full)},
		{Mode: mesos.Volume_RW.Enum(), ContainerPath: new("/rw"), Image: dockerImage(full)},
		{Mode: mesos.Volume_RW.Enum(), ContainerPath: new("other"), HostPath: new("/x")},
	}
	given := proto.CloneOf(spec.Container)
	again, restart := *spec, *spec
	if err := step.Prepare(t.Context(), spec); err != nil {
		t.Fatal(err)
	}
	if !proto.Equal(again.Container, given) || len(spec.Container.GetVolumes()) != 1 {
		t.Errorf("unexpected volumes: %v from %v", spec.Container, again.Container)
	}
	root := spec.Root
	if spec.WorkDir != "/srv" || root.User.UID != 700 || len(root.Layers) != 1 || !strings.HasPrefix(root.Scratch, s.cfg.Dir) ||
		!slices.Equal(spec.Command.GetArguments(), []string{"/look", "args"}) || !slices.Equal(spec.Env, []string{"PATH=/image", "USER=ann"}) {
		t.Errorf("unexpected spec %+v or root %+v", spec, root)
	}
	if v := spec.Volumes; len(v) != 2 || !v[0].ReadOnly || v[0].Image.Scratch != "" || v[0].Target != "img" || v[1].ReadOnly || v[1].Image.Scratch == root.Scratch {
		t.Errorf("volumes %+v", v)
	}
	// After a daemon restart, Prepare uses the same image even though the tag has moved.
	r.Push("x:1", registry.Image(t, v1.Config{Cmd: []string{"moved"}}, text(t, "b", "")))
	s = open(t, s.cfg)
	again.Container.GetMesos().GetImage().Cached = new(false)
	if err := s.Step().Prepare(t.Context(), &again); err != nil || !slices.Equal(again.Root.Layers, root.Layers) {
		t.Errorf("again: %+v %v", again.Root, err)
	}
	// A restart uses the same image too, but starts with an empty writable layer.
	if err := os.WriteFile(filepath.Join(root.Scratch, "pid"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	restart.Restart = true
	if err := s.Step().Prepare(t.Context(), &restart); err != nil || !slices.Equal(restart.Root.Layers, root.Layers) {
		t.Fatalf("restart: %+v %v", restart.Root, err)
	}
	if left, err := os.ReadDir(restart.Root.Scratch); err != nil || len(left) > 0 {
		t.Errorf("the writable layer after a restart has %v, %v, want nothing", left, err)
	}
	for range 2 {
		if err := s.Step().Cleanup(t.Context(), "c1"); err != nil {
			t.Error(err)
		}
	}
	if ids, err := s.Step().List(); len(ids) != 0 || err != nil {
		t.Errorf("left %v %v", ids, err)
	}
}

func TestTaskUserPrecedence(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	full := r.Push("x:1", registry.Image(t, v1.Config{Cmd: []string{"x"}, User: "ann"}, users(t)))
	plain := r.Push("y:1", registry.Image(t, v1.Config{Cmd: []string{"x"}}, users(t)))
	type container struct{ image, framework, task, parameter string }
	const host = -1 // the user is looked up on the host
	for _, c := range []struct {
		container
		mesos, docker int
	}{
		{container{full, "root", "", ""}, 700, 700},
		{container{full, "nobody", "", ""}, host, 700},
		{container{full, "root", "root", ""}, host, 0},
		{container{plain, "root", "", ""}, host, 0},
		{container{plain, "ann", "ann", ""}, 700, 700},
		{container{plain, "root", "", "5:5"}, host, 5},
		{container{full, "", "nobody", ""}, 700, 700}, // on a node that is configured not to switch users
	} {
		for _, kind := range []mesos.ContainerInfo_Type{mesos.ContainerInfo_MESOS, mesos.ContainerInfo_DOCKER} {
			info := mesosImage(c.image)
			if info.Type = kind.Enum(); kind == mesos.ContainerInfo_DOCKER {
				info.Mesos, info.Docker = nil, &mesos.ContainerInfo_DockerInfo{Image: &c.image}
				if c.parameter != "" {
					info.Docker.Parameters = []*mesos.Parameter{parameter("user", c.parameter)}
				}
			}
			spec := &isolate.Spec{ID: isolate.ID("c" + kind.String()), Container: info, User: c.framework, Sandbox: t.TempDir(),
				Command: &mesos.CommandInfo{Shell: new(false)}}
			if c.task != "" {
				spec.Command.User = &c.task
			}
			if err := s.Step().Prepare(t.Context(), spec); err != nil {
				t.Fatal(err)
			}
			got, want := host, map[mesos.ContainerInfo_Type]int{mesos.ContainerInfo_MESOS: c.mesos, mesos.ContainerInfo_DOCKER: c.docker}[kind]
			if spec.Root.User != nil {
				got = spec.Root.User.UID
			}
			if got != want {
				t.Errorf("container %+v of type %v runs as UID %d, want %d", c.container, kind, got, want)
			}
			if info, err := os.Stat(spec.Sandbox); err != nil || got != host && int(info.Sys().(*syscall.Stat_t).Uid) != got {
				t.Errorf("%+v of type %v: the sandbox is not owned by the container's user: %v", c.container, kind, err)
			}
			if err := s.Step().Cleanup(t.Context(), spec.ID); err != nil {
				t.Error(err)
			}
		}
	}
}

// ACLs allow users by name, so an image must not be able to map a name to root.
func TestImageCannotMapUserToRoot(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	full := r.Push("x:1", registry.Image(t, v1.Config{Cmd: []string{"x"}},
		registry.Layer(t, registry.File{Name: "etc/passwd", Body: passwd + "toor:x:0:0::/:/x\n"})))
	for _, who := range []string{"toor", "0", "00", "0:0", "toor:5"} {
		ofTask, ofFramework := container(t, mesosImage(full)), container(t, mesosImage(full))
		ofTask.User, ofTask.Command.User, ofFramework.User = who, &who, who
		for _, spec := range []*isolate.Spec{ofTask, ofFramework} {
			if err := s.Step().Prepare(t.Context(), spec); !errors.Is(err, isolate.ErrStart) {
				t.Errorf("Prepare() as %s returned %v, want ErrStart (image user %+v, task user %q)",
					who, err, spec.Root.User, spec.User)
			}
		}
	}
}

func TestEnvParameterWithoutValueRemovesVariable(t *testing.T) {
	o := &options{unsetEnv: []string{"USER", "A", "OWN"}}
	task := &mesos.CommandInfo{Environment: &mesos.Environment{
		Variables: []*mesos.Environment_Variable{{Name: new("OWN")}},
	}}
	for image, want := range map[string]string{"A=1": "B=2 OWN=3", "USER=git": "B=2 OWN=3 USER=git"} {
		got := o.removeUnset([]string{"A=1", "B=2", "OWN=3", "USER=git"}, []string{image}, task)
		if strings.Join(got, " ") != want {
			t.Errorf("image with %s: got %v, want %s", image, got, want)
		}
	}
}

func TestDockerParametersAreApplied(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	full := r.Push("x:1", registry.Image(t, v1.Config{Entrypoint: []string{"e"}, Cmd: []string{"c"}, WorkingDir: "/w"}, users(t)))
	info := &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{Image: &full}}
	prepare := func(list ...*mesos.Parameter) (*isolate.Spec, error) {
		info.Docker.Parameters = list
		spec := container(t, info)
		err := s.Step().Prepare(t.Context(), spec)
		return spec, errors.Join(err, s.Step().Cleanup(t.Context(), spec.ID))
	}
	spec, err := prepare(parameter("user", "ann:more"), parameter("workdir", "/d"), parameter("env", "A=b=c"), parameter("hostname", "h"),
		parameter("label", "x=y"), parameter("ulimit", "nofile=10:20"), parameter("cap-drop", "ALL"), parameter("cap-add", "net_admin"),
		parameter("entrypoint", "/own"), parameter("read-only", "true"), parameter("volume", "/a:/b:ro"), parameter("shm-size", "64m"), parameter("dns", "1.1.1.1"),
		parameter("name", "n"), parameter("log-driver", "json-file"), parameter("volume-driver", "local"), parameter("net", "host"), parameter("group-add", "7"), parameter("device", "/dev/fuse:/dev/fuse:rwm"),
		parameter("sysctl", "kernel.shmmax=1000"))
	if err != nil {
		t.Fatal(err)
	}
	c := spec.Container
	limits, caps := c.GetRlimitInfo().GetRlimits(), spec.Capabilities.Add
	if spec.Root.User.UID != 700 || spec.Root.User.GID != 702 || spec.WorkDir != "/d" || !slices.Contains(spec.Env, "A=b=c") || spec.Hostname != "h" ||
		!slices.Contains(spec.Root.User.Groups, 7) || spec.Sysctls["kernel.shmmax"] != "1000" || !spec.Root.ReadOnly || !slices.Equal(spec.Command.GetArguments(), []string{"/own"}) ||
		len(limits) != 1 || limits[0].GetSoft() != 10 || limits[0].GetHard() != 20 || len(caps) != 1 || caps[0] != mesos.CapabilityInfo_NET_ADMIN ||
		!spec.Capabilities.DropAll || c.GetLinuxInfo().GetEffectiveCapabilities() != nil ||
		len(c.GetVolumes()) != 1 || c.GetVolumes()[0].GetHostPath() != "/a" || c.GetVolumes()[0].GetMode() != mesos.Volume_RO || c.GetLinuxInfo().GetShmSize() != 64 {
		t.Errorf("unexpected result of Prepare():\nspec %+v\nroot %+v", spec, spec.Root)
	}
	for key, value := range map[string]string{
		"device": "/etc/x", "env": "=noname", "ulimit": "nofile=x", "cap-add": "nosuch", "read-only": "maybe", "volume": "a:b", "security-opt": "seccomp=x",
		"shm-size": "x", "user": "nosuch", "log-driver": "syslog", "volume-driver": "rexray", "net": "bridge", "group-add": "nosuch", "sysctl": "x", "memory": "1g",
		"gpus": "2", "pid": "container:x",
	} {
		if _, err := prepare(parameter(key, value)); !errors.Is(err, isolate.ErrStart) || !strings.Contains(err.Error(), key) {
			t.Errorf("%s=%s: %v", key, value, err)
		}
	}
	if s, err := prepare(parameter("pid", "host")); err != nil || !s.Container.GetLinuxInfo().GetSharePidNamespace() {
		t.Errorf("pid=host is not applied: %v", err)
	}
	if s, err := prepare(parameter("gpus", "all")); err != nil || !slices.Contains(s.Env, "NVIDIA_VISIBLE_DEVICES=all") {
		t.Errorf("gpus=all is not applied: %v", err)
	}
	for asked, want := range map[string]string{
		"volume=/a:/b:ro,Z": "/a /b RO", "volume=data:/b": "data /b RW", "mount=type=bind,src=/a,dst=/b,readonly": "/a /b RO",
		"mount=source=data,target=/b": "data /b RW", "mount=type=tmpfs,target=/b,tmpfs-size=1m": "tmpfs size=1m /b RW",
		"volume=/b": "", "volume=/a:/b:rshared": "rshared", "mount=type=bind,source=a,target=/b": "not a mount of type", "mount=type=tmpfs": "no target", "mount=target=/b,x=1": `"x" is not supported`,
	} {
		key, value, _ := strings.Cut(asked, "=")
		spec, err := prepare(parameter(key, value))
		got := ""
		for _, v := range spec.Container.GetVolumes() {
			d := v.GetSource().GetDockerVolume()
			got = v.GetHostPath() + d.GetName()
			for _, o := range d.GetDriverOptions().GetParameter() {
				got += " " + o.GetKey() + "=" + o.GetValue()
			}
			got += " " + v.GetContainerPath() + " " + v.GetMode().String()
		}
		if err == nil && got != want || err != nil && (want == "" || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %q, %v, want %q", asked, got, err, want)
		}
	}
	info.Docker.Privileged = new(true)
	if _, err := prepare(); !errors.Is(err, isolate.ErrStart) || !strings.Contains(err.Error(), "allow_privileged") {
		t.Errorf("privileged: %v", err)
	}
	s = open(t, Config{Privileged: true})
	spec, err = prepare(parameter("cap-drop", "SYS_TIME"), parameter("device", "/dev/x"))
	if err != nil {
		t.Fatal(err)
	}
	if caps := spec.Container.GetLinuxInfo().GetEffectiveCapabilities().GetCapabilities(); !spec.Privileged || len(caps) < 35 ||
		!slices.Contains(spec.Capabilities.Drop, mesos.CapabilityInfo_SYS_TIME) {
		t.Errorf("privileged: %+v", spec)
	}
	if _, err := prepare(parameter("security-opt", "no-new-privileges")); !errors.Is(err, isolate.ErrStart) || !strings.Contains(err.Error(), "combined with docker.privileged") {
		t.Errorf("privileged combined with no-new-privileges: got %v, want an error", err)
	}
	// DockerInfo applies only to containers of type DOCKER.
	info.Type, info.Mesos = mesos.ContainerInfo_MESOS.Enum(), mesosImage(full).GetMesos()
	if spec, err := prepare(); err != nil || spec.Privileged {
		t.Errorf("a container of type MESOS must not be privileged: got %v, %v", spec.Privileged, err)
	}
}

func TestUnsupportedImagesAreRejected(t *testing.T) {
	s := open(t, Config{})
	for want, image := range map[string]*mesos.Image{
		"Appc images are not supported": {Type: mesos.Image_APPC.Enum(), Appc: &mesos.Image_Appc{Name: new("x")}},
		"needs its docker.name":         {Type: mesos.Image_DOCKER.Enum()},
		"no secret_dir": {Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: new("x"),
			Config: &mesos.Secret{Type: mesos.Secret_REFERENCE.Enum(), Reference: &mesos.Secret_Reference{Name: new("n")}}}},
	} {
		info := mesosImage("")
		info.Mesos.Image = image
		spec := container(t, info)
		if err := s.Step().Prepare(t.Context(), spec); !errors.Is(err, isolate.ErrStart) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v", image, err)
		}
	}
	spec := container(t, nil)
	if err := s.Step().Prepare(t.Context(), spec); err != nil || spec.Root != nil {
		t.Errorf("task without a container: got %v, want no error and no root image", err)
	}
}

// A task's stderr may be missing, or may be a symlink that an earlier task created.
func TestProgressIsWrittenOnlyToRegularStderr(t *testing.T) {
	dir, outside := t.TempDir(), filepath.Join(t.TempDir(), "x")
	if err := os.WriteFile(outside, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	stderrLogger(&isolate.Spec{Sandbox: dir})("one")
	if err := os.Symlink(outside, filepath.Join(dir, "stderr")); err != nil {
		t.Fatal(err)
	}
	stderrLogger(&isolate.Spec{Sandbox: dir})("two")
	if body, err := os.ReadFile(outside); len(body) > 0 || err != nil {
		t.Errorf("wrote %q, %v", body, err)
	}
	full := filepath.Join(t.TempDir(), "stderr") // a FIFO without a reader must not block the pull
	if err := unix.Mkfifo(full, 0o666); err != nil {
		t.Fatal(err)
	}
	reader, err := unix.Open(full, unix.O_RDWR|unix.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(reader)
	for err == nil {
		_, err = unix.Write(reader, make([]byte, 4096))
	}
	stderrLogger(&isolate.Spec{Sandbox: filepath.Dir(full)})("kept")
	own := t.TempDir()
	if err := os.WriteFile(filepath.Join(own, "stderr"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	stderrLogger(&isolate.Spec{Sandbox: own})("three")
	if body, err := os.ReadFile(filepath.Join(own, "stderr")); string(body) != "muster: three\n" || err != nil {
		t.Errorf("stderr %q, %v", body, err)
	}
}

// The whole scratch directory belongs to the sandbox's quota project. Otherwise the container's writes to its root file
// system would be counted twice.
func TestImageWritesCountTowardsSandboxQuota(t *testing.T) {
	isolatetest.QuotaDisk(t, "xfs")
	r, s := registry.New(t), open(t, Config{})
	spec := container(t, mesosImage(r.Push("x:1", registry.Image(t, v1.Config{Cmd: []string{"/look"}}, users(t)))))
	if err := diskquota.SetLimit(spec.Sandbox, 1<<20); err != nil {
		t.Fatal(err)
	}
	if err := s.Step().Prepare(t.Context(), spec); err != nil {
		t.Fatal(err)
	}
	sandbox, err := diskquota.UsageOf(spec.Sandbox)
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{spec.Root.Scratch, filepath.Dir(spec.Root.Scratch)} {
		if u, err := diskquota.UsageOf(dir); err != nil || u.Project != sandbox.Project {
			t.Errorf("%s has quota project %v (error %v), want the sandbox's project %v",
				dir, u.Project, err, sandbox.Project)
		}
	}
}

func TestPersistentLayerSurvivesRestartsAndIsHiddenFromInitSteps(t *testing.T) {
	s := open(t, Config{Dir: t.TempDir()})
	name := registry.New(t).Push("x:1", registry.Image(t, v1.Config{Cmd: []string{"x"}}, users(t)))
	reuses := func(id isolate.ID, step *isolate.InitStep) bool {
		spec := container(t, mesosImage(name))
		spec.ID, spec.Step, spec.Restart, spec.WritableLayer = id, step, true, "6ba7b810-9dad-41d1-80b4-00c04fd430c8"
		if err := s.Step().Prepare(t.Context(), spec); err != nil {
			t.Fatal(err)
		}
		return os.IsExist(os.Mkdir(filepath.Join(spec.Root.Scratch, "written"), 0o700))
	}
	if reuses("a", nil) || reuses("a", &isolate.InitStep{}) || !reuses("a", nil) {
		t.Error("want only the restarted command to find the files")
	}
	s.Close()
	s = open(t, s.cfg)
	if err := s.Step().Cleanup(t.Context(), "a"); err != nil || !reuses("b", nil) {
		t.Errorf("the files are lost after a reboot: %v", err)
	}
}
