package isolate_test

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/klauspost/compress/zstd"

	"muster/isolate"
	"muster/isolate/image"
	"muster/isolate/isolatetest"
	"muster/isolate/isolatetest/registry"
	"muster/isolate/runc"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// docker is a test helper that runs images like `docker run`.
type docker struct {
	t      *testing.T
	driver isolate.Driver
	dir    string
	n      int
}

func newDocker(t *testing.T) *docker {
	t.Helper()
	isolatetest.NeedRoot(t)
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	store, err := image.Open(image.Config{Dir: filepath.Join(dir, "images")}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(store.Close)
	driver, err := runc.New(runc.Config{Dir: filepath.Join(dir, "containers"), Cgroup: fmt.Sprint("muster-test-", os.Getpid()), Program: bytes.NewReader(isolatetest.BuildShim(t))}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := driver.Close(); err != nil {
			t.Error(err)
		}
	})
	return &docker{t: t, driver: isolate.WithSteps(driver, store.Step()), dir: dir}
}

// run runs an image with the given arguments and key=value parameters, and returns its output.
func (d *docker) run(name, arguments string, parameters ...string) string {
	d.t.Helper()
	d.n++
	sandbox := filepath.Join(d.dir, fmt.Sprint("sandbox", d.n))
	resources, err := resource.Parse("cpus:0.5;mem:64")
	if err == nil {
		err = os.Mkdir(sandbox, 0o755)
	}
	if err != nil {
		d.t.Fatal(err)
	}
	info := &mesos.ContainerInfo_DockerInfo{Image: &name}
	for _, p := range parameters {
		key, value, _ := strings.Cut(p, "=")
		info.Parameters = append(info.Parameters, &mesos.Parameter{Key: &key, Value: &value})
	}
	spec := isolate.Spec{
		ID: isolate.ID(fmt.Sprint("c", d.n)), Sandbox: sandbox, Resources: resources, Env: []string{"PATH=/usr/bin:/bin", "HOME=" + isolate.SandboxPath}, User: "root",
		Command: &mesos.CommandInfo{Shell: new(false), Arguments: strings.Fields(arguments)}, Container: &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: info},
	}
	if _, err := d.driver.Start(d.t.Context(), spec); err != nil {
		d.t.Errorf("%s: %v", name, err)
		return ""
	}
	exit, err := d.driver.Wait(d.t.Context(), spec.ID)
	if err == nil {
		err = d.driver.Destroy(d.t.Context(), spec.ID)
	}
	out, failed := os.ReadFile(filepath.Join(sandbox, "stdout"))
	if err != nil || failed != nil || exit.Code != 0 || exit.Signal != 0 {
		complaints, _ := os.ReadFile(filepath.Join(sandbox, "stderr")) // may not exist
		d.t.Errorf("container %s failed: exit %+v, errors %v, %v, stderr: %s", name, exit, err, failed, complaints)
	}
	return strings.ReplaceAll(strings.TrimSpace(string(out)), "\n", "; ")
}

// packed returns a zstd-compressed layer, as newer builders create them.
func packed(t *testing.T, kind types.MediaType, files ...registry.File) v1.Layer {
	t.Helper()
	var b bytes.Buffer
	w, err := zstd.NewWriter(&b)
	if err == nil {
		_, err = w.Write(registry.Tar(t, files...))
	}
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	return zstdLayer{static.NewLayer(b.Bytes(), kind), registry.Layer(t, files...)}
}

type zstdLayer struct {
	v1.Layer
	plain v1.Layer
}

func (l zstdLayer) DiffID() (v1.Hash, error)             { return l.plain.DiffID() }
func (l zstdLayer) Uncompressed() (io.ReadCloser, error) { return l.plain.Uncompressed() }

// The test images imitate the configurations and layers of popular public images. A command in such an image must see
// the same environment as under `docker run`.
func TestCommonImagesBehaveAsUnderDocker_Long(t *testing.T) {
	r, d := registry.New(t), newDocker(t)
	file := func(name, body string) registry.File { return registry.File{Name: name, Body: body} }
	accounts := registry.Layer(t,
		file("etc/passwd", "root:x:0:0::/root:/bin/sh\nredis:x:999:1000::/home/redis:/bin/sh\n"), file("etc/group", "root:x:0:\nredis:x:1000:\naudio:x:29:redis\n"),
		registry.File{Name: "home/redis", Type: '5', UID: 999, GID: 1000, Mode: 0o700}, registry.File{Name: "data", Type: '5', UID: 999, GID: 1000})
	look := func(config v1.Config, above ...v1.Layer) v1.Image {
		return registry.LookImage(t, config, append([]v1.Layer{accounts}, above...)...)
	}
	const who = "id -- cwd -- env HOME -- env USER"
	words := func(text string) []string { return strings.Fields(text) }
	var many []v1.Layer
	for n := range 20 {
		many = append(many, registry.Layer(t, file("n/"+fmt.Sprint(n), "x"), file("last", fmt.Sprint(n))))
	}
	machine, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		like                  string
		image                 v1.Image
		arguments, parameters string
		want                  string
	}{
		{like: "redis: a named user, a volume, and a working directory owned by that user",
			image: look(v1.Config{User: "redis", Cmd: words("/look " + who + " -- write dump x -- ls ."), WorkingDir: "/data", Volumes: map[string]struct{}{"/data": {}}, ExposedPorts: map[string]struct{}{"6379/tcp": {}}}),
			want:  "uid=999 gid=1000 groups=[29]; /data; HOME=/home/redis; USER=redis; dump"},
		{like: "bitnami: a numeric user without a name",
			image: look(v1.Config{User: "1001", Entrypoint: words("/look"), Cmd: words(who)}),
			want:  "uid=1001 gid=0 groups=[]; /; HOME=/; USER=1001"},
		{like: "grafana: user and group by number, and a working directory that is missing",
			image: look(v1.Config{User: "472:0", Entrypoint: words("/look"), Cmd: words("id -- cwd -- mode ."), WorkingDir: "usr/share/grafana/"}),
			want:  "uid=472 gid=0 groups=[]; /usr/share/grafana; drwxr-xr-x 0:0 links=2"},
		{like: "nginx: an entrypoint that is given the command, a signal and a health check",
			image: look(v1.Config{Entrypoint: words("/look args -- env NGINX_VERSION --"), Cmd: words("cat /etc/group"), Env: []string{"NGINX_VERSION=1.27", "EMPTY="}, StopSignal: "SIGQUIT",
				Healthcheck: &v1.HealthConfig{Test: []string{"CMD-SHELL", "curl localhost"}, Interval: time.Minute}}),
			arguments: "env PATH", want: "/look args -- env NGINX_VERSION -- env PATH; NGINX_VERSION=1.27; PATH=/usr/bin:/bin"},
		{like: "an image whose entrypoint is overridden", image: look(v1.Config{Entrypoint: []string{""}, Cmd: words("/look id")}), want: "uid=0 gid=0 groups=[]"},
		{like: "python: a shell command that is found in the image's PATH",
			image: look(v1.Config{Cmd: words("look env PATH"), Env: []string{"PATH=/nowhere:/"}}), want: "PATH=/nowhere:/"},
		{like: "linuxserver.io: an init that must be PID 1",
			image: look(v1.Config{Entrypoint: words("/init")}, registry.Layer(t, registry.File{Name: "init", Type: '2', Link: "look"})), arguments: "pid", want: "1"},
		{like: "an image that is configured to run as PID 1", image: look(v1.Config{Entrypoint: words("/look")}), arguments: "pid", parameters: "init=false", want: "1"},
		{like: "hadoop: a script that appends to /etc/hosts and reads its host name",
			image: look(v1.Config{Entrypoint: words("/look append /etc/hosts 10.0.0.1\tnamenode -- append /etc/resolv.conf #x -- env HOSTNAME")}), want: "HOSTNAME=" + machine},
		{like: "an image whose script reopens its output", image: look(v1.Config{Entrypoint: words("/look env A -- write /dev/stdout two -- append /dev/stderr x --")}), arguments: "env B", want: "A=; two; B="},
		{like: "an image in which cron writes to the output of PID 1", image: look(v1.Config{Entrypoint: words("/look append /proc/1/fd/1 job")}), want: "job"},
		{like: "elasticsearch: a program that inspects its disk and detects Docker", image: look(v1.Config{Entrypoint: words("/look mode /.dockerenv -- ls /etc")}),
			want: "-rwxr-xr-x 0:0 links=1; group hostname hosts mtab passwd resolv.conf"},
		{like: "an image that is read-only except for its volumes", parameters: "read-only",
			image: look(v1.Config{Entrypoint: words("/look"), Cmd: words("write /data/x 1 -- cat /data/x -- write /x 1"), Volumes: map[string]struct{}{"/data": {}}}),
			want:  "1; write: open /x: read-only file system"},
		{like: "gitlab: files that upper layers remove, replace and link",
			image: look(v1.Config{Entrypoint: words("/look")},
				registry.Layer(t, file("a/old", "1"), file("a/kept", "2"), file("b/old", "3"), registry.File{Name: "su", Body: "x", Mode: 0o4755}, file("c", "file")),
				registry.Layer(t, registry.File{Name: "a/.wh.old"}, registry.File{Name: "b/.wh..wh..opq"}, file("b/new", "4"), file("a/new", "5"), registry.File{Name: "a/hard", Type: '1', Link: "a/new"},
					registry.File{Name: ".wh.c"}, registry.File{Name: "c/", Type: '5'}, file("c/now", "a directory"))),
			arguments: "ls /a -- ls /b -- cat /a/hard -- mode /a/new -- mode /su -- ls /c", want: "hard kept new; new; 5; -rwxr-xr-x 0:0 links=2; urwxr-xr-x 0:0 links=1; now"},
		{like: "newer builders: zstd layers", image: look(v1.Config{Entrypoint: words("/look")},
			packed(t, types.OCILayerZStd, file("oci", "1")), packed(t, "application/vnd.docker.image.rootfs.diff.tar.zstd", file("docker", "2"))), arguments: "cat /oci -- cat /docker", want: "1; 2"},
		{like: "rocker: many layers", image: look(v1.Config{Entrypoint: words("/look")}, many...), arguments: "cat /last -- cat /n/0", want: "19; x"},
	} {
		var parameters []string
		if c.parameters != "" {
			parameters = append(parameters, c.parameters)
		}
		if got := d.run(r.Push(fmt.Sprintf("like/%d:1", d.n), c.image), c.arguments, parameters...); got != c.want {
			t.Errorf("like %s:\n%s, want\n%s", c.like, got, c.want)
		}
	}
	for name, platforms := range map[string][]string{
		"a Docker manifest list":              {"linux/s390x", "linux/OURS", "windows/OURS"},
		"an index with BuildKit attestations": {"unknown/unknown", "linux/OURS", "unknown/unknown"},
		"variants, the common one last":       {"linux/arm/v6", "linux/arm64/v9", "linux/amd64/v4", "linux/amd64/v3", "linux/OURS"},
	} {
		kind := types.OCIImageIndex
		if strings.Contains(name, "Docker") {
			kind = types.DockerManifestList
		}
		index := mutate.IndexMediaType(empty.Index, kind)
		for n, text := range platforms {
			p, err := v1.ParsePlatform(strings.ReplaceAll(text, "OURS", runtime.GOARCH))
			if err != nil {
				t.Fatal(err)
			}
			says := "another"
			if text == "linux/OURS" {
				says = "ours"
			}
			index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: look(v1.Config{Entrypoint: words("/look env OF"), Env: []string{"OF=" + says, "N=" + fmt.Sprint(n)}}), Platform: p})
		}
		if got := d.run(r.PushIndex(fmt.Sprintf("index/%d:1", d.n), index), ""); got != "OF=ours" {
			t.Errorf("%s: %s", name, got)
		}
	}
}
