package volume

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/offers/mesos"
)

const rw, ro = mesos.Volume_RW, mesos.Volume_RO

func host(p, to string, mode mesos.Volume_Mode) *mesos.Volume {
	return &mesos.Volume{Mode: mode.Enum(), ContainerPath: &to, Source: &mesos.Volume_Source{
		Type: mesos.Volume_Source_HOST_PATH.Enum(), HostPath: &mesos.Volume_Source_HostPath{Path: &p},
	}}
}

func inSandbox(kind mesos.Volume_Source_SandboxPath_Type, p, to string) *mesos.Volume {
	return &mesos.Volume{Mode: rw.Enum(), ContainerPath: &to, Source: &mesos.Volume_Source{
		Type: mesos.Volume_Source_SANDBOX_PATH.Enum(), SandboxPath: &mesos.Volume_Source_SandboxPath{Type: kind.Enum(), Path: &p},
	}}
}

func asSecret(text, to string) *mesos.Volume {
	return &mesos.Volume{Mode: ro.Enum(), ContainerPath: &to, Source: &mesos.Volume_Source{
		Type:   mesos.Volume_Source_SECRET.Enum(),
		Secret: &mesos.Secret{Type: mesos.Secret_VALUE.Enum(), Value: &mesos.Secret_Value{Data: []byte(text)}},
	}}
}

func docker(driver, to string, options ...string) *mesos.Volume {
	d := &mesos.Volume_Source_DockerVolume{Driver: &driver, Name: new("cache"), DriverOptions: &mesos.Parameters{}}
	for i := 0; i < len(options); i += 2 {
		d.DriverOptions.Parameter = append(d.DriverOptions.Parameter, &mesos.Parameter{Key: &options[i], Value: &options[i+1]})
	}
	return &mesos.Volume{Mode: rw.Enum(), ContainerPath: &to, Source: &mesos.Volume_Source{Type: mesos.Volume_Source_DOCKER_VOLUME.Enum(), DockerVolume: d}}
}

func step(t *testing.T, hostPaths, create string) *Step {
	t.Helper()
	s, err := New(Config{HostPaths: hostPaths, CreatableDirs: create})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func spec(t *testing.T, volumes ...*mesos.Volume) *isolate.Spec {
	return &isolate.Spec{ID: "c1", Sandbox: t.TempDir(), Container: &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Volumes: volumes}}
}

// prepared runs Prepare for a container with one volume, and returns the resolved volume.
func prepared(t *testing.T, s *Step, v *mesos.Volume) (isolate.Volume, *isolate.Spec, error) {
	t.Helper()
	sp := spec(t, v)
	err := s.Prepare(t.Context(), sp)
	if err != nil {
		if !errors.Is(err, isolate.ErrStart) {
			t.Errorf("got %v, want ErrStart", err)
		}
		return isolate.Volume{}, sp, err
	}
	if len(sp.Volumes) != 1 || len(sp.Container.GetVolumes()) != 0 {
		t.Fatalf("got mounts %v and unresolved volumes %v, want one and none", sp.Volumes, sp.Container.GetVolumes())
	}
	return sp.Volumes[0], sp, nil
}

func expectVolume(t *testing.T, got, want isolate.Volume, err error) {
	t.Helper()
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got volume %+v (error %v), want %+v", got, err, want)
	}
}

func expectRejected(t *testing.T, err error, why string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), why) {
		t.Errorf("%v, want %q", err, why)
	}
}

func TestHostPathsMustBeAllowed(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"data/deep", "database", "config"} {
		if err := os.MkdirAll(filepath.Join(dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	data, config := filepath.Join(dir, "data"), filepath.Join(dir, "config")
	s := step(t, data+", "+config+":ro", "")
	for _, c := range []struct {
		path string
		mode mesos.Volume_Mode
		in   string // the matching allowed path; "" if the volume must be rejected
		why  string
	}{
		{data, rw, data, ""}, {data + "/deep", ro, data, ""}, {data + "/./deep/../deep/", rw, data, ""},
		{config, ro, config, ""}, {config, rw, "", "host_path_volumes), but mode is RW"},
		{filepath.Join(dir, "database"), ro, "", "host path " + filepath.Join(dir, "database") + " is not allowed on this node: add it to the host_path_volumes setting"},
		{data + "/../database", ro, "", "host_path_volumes"}, {"/", ro, "", "host_path_volumes"}, {"/etc", ro, "", "host_path_volumes"},
		{data + "/absent", rw, "", "does not exist"}, {"data", rw, "", "not absolute"},
	} {
		got, _, err := prepared(t, s, host(c.path, "x", c.mode))
		if c.in == "" {
			expectRejected(t, err, c.why)
			continue
		}
		expectVolume(t, got, isolate.Volume{Source: filepath.Clean(c.path), Within: c.in, Target: "x", ReadOnly: c.mode == ro}, err)
	}
	_, _, err := prepared(t, step(t, "", ""), host("/etc", "x", ro))
	expectRejected(t, err, "host_path_volumes") // nothing is allowed by default
	got, _, err := prepared(t, step(t, "/", ""), host("/etc", "x", ro))
	expectVolume(t, got, isolate.Volume{Source: "/etc", Within: "/", Target: "x", ReadOnly: true}, err)
}

func TestLegacyHostPathField(t *testing.T) {
	got, _, err := prepared(t, step(t, "/etc", ""), &mesos.Volume{Mode: ro.Enum(), ContainerPath: new("/conf"), HostPath: new("/etc")})
	expectVolume(t, got, isolate.Volume{Source: "/etc", Within: "/etc", Target: "/conf", ReadOnly: true}, err)
	got, sp, err := prepared(t, step(t, "", ""), &mesos.Volume{Mode: rw.Enum(), ContainerPath: new("/cache"), HostPath: new("own")})
	expectVolume(t, got, isolate.Volume{Source: filepath.Join(sp.Sandbox, "own"), Within: sp.Sandbox, Target: "/cache"}, err)
}

func TestAllowedFileSymlinkIsResolved(t *testing.T) {
	dir := t.TempDir()
	real, link := filepath.Join(dir, "real", "file"), filepath.Join(dir, "link")
	if err := errors.Join(os.Mkdir(filepath.Dir(real), 0o755), os.WriteFile(real, nil, 0o644), os.Symlink("real/file", link)); err != nil {
		t.Fatal(err)
	}
	got, _, err := prepared(t, step(t, link+":ro", ""), host(link, "/etc/x", ro))
	expectVolume(t, got, isolate.Volume{Source: real, Within: filepath.Dir(real), Target: "/etc/x", ReadOnly: true}, err)
}

func TestHostPathsAreCreatedOnlyWhereAllowed(t *testing.T) {
	dir := t.TempDir()
	s := step(t, dir, dir+"/made:"+dir+"/too")
	if _, _, err := prepared(t, s, host(dir+"/made/a/b", "x", rw)); err != nil {
		t.Error(err)
	}
	if info, err := os.Stat(dir + "/made/a/b"); err != nil || !info.IsDir() {
		t.Errorf("%v, %v", info, err)
	}
	_, _, err := prepared(t, s, host(dir+"/other", "x", rw))
	expectRejected(t, err, "host_path_volume_force_creation")
	if err := os.Symlink("/", dir+"/made/link"); err != nil {
		t.Fatal(err)
	}
	_, _, err = prepared(t, s, host(dir+"/made/link/muster-test-volume", "x", rw))
	expectRejected(t, err, "escapes")
}

func TestSettingsAreChecked(t *testing.T) {
	for _, c := range []struct {
		cfg Config
		why string
	}{
		{Config{HostPaths: "srv"}, `host_path_volumes: "srv" is not an absolute path`}, {Config{HostPaths: "/srv,:ro"}, `":ro" is not an absolute path`},
		{Config{CreatableDirs: "/a:b"}, `host_path_volume_force_creation: "b" is not an absolute path`},
	} {
		_, err := New(c.cfg)
		expectRejected(t, err, c.why)
	}
}

func TestSandboxPaths(t *testing.T) {
	self, parent := mesos.Volume_Source_SandboxPath_SELF, mesos.Volume_Source_SandboxPath_PARENT
	s := step(t, "", "")
	got, sp, err := prepared(t, s, inSandbox(self, "a/b", "/data"))
	expectVolume(t, got, isolate.Volume{Source: filepath.Join(sp.Sandbox, "a/b"), Within: sp.Sandbox, Target: "/data"}, err)
	if info, err := os.Stat(filepath.Join(sp.Sandbox, "a/b")); err != nil || !info.IsDir() {
		t.Errorf("%v, %v", info, err)
	}

	nested := spec(t, inSandbox(parent, "shared", "data"))
	nested.Parent, nested.ParentSandbox = "c0", t.TempDir()
	if err := s.Prepare(t.Context(), nested); err != nil {
		t.Fatal(err)
	}
	expectVolume(t, nested.Volumes[0], isolate.Volume{Source: filepath.Join(nested.ParentSandbox, "shared"), Within: nested.ParentSandbox, Target: "data"}, nil)

	for _, c := range []struct {
		kind        mesos.Volume_Source_SandboxPath_Type
		path, to    string
		inside, why string
	}{
		{self, "a", "data", "", "'container_path' is relative for SANDBOX_PATH volume SELF type"},
		{self, "/a", "/data", "", "path '/a' in SANDBOX_PATH volume is absolute"},
		{self, "../a", "/data", "", "escapes the sandbox"}, {self, "b/../../a", "/data", "", "escapes the sandbox"},
		{parent, "a", "data", "", "PARENT type only works for nested container"},
		{parent, "a", "data", "c0", "failed to locate the sandbox for the parent container"},
		{mesos.Volume_Source_SandboxPath_UNKNOWN, "a", "/data", "", "unknown SANDBOX_PATH volume type"},
	} {
		sp := spec(t, inSandbox(c.kind, c.path, c.to))
		sp.Parent = isolate.ID(c.inside)
		expectRejected(t, s.Prepare(t.Context(), sp), c.why)
	}
}

func TestSandboxSymlinkCreatesNothingOutside(t *testing.T) {
	s, outside := step(t, "", ""), t.TempDir()
	sp := spec(t, inSandbox(mesos.Volume_Source_SandboxPath_PARENT, "link/made", "data"))
	sp.Parent, sp.ParentSandbox = "c0", t.TempDir()
	if err := os.Symlink(outside, filepath.Join(sp.ParentSandbox, "link")); err != nil {
		t.Fatal(err)
	}
	expectRejected(t, s.Prepare(t.Context(), sp), "escapes")
	if left, _ := os.ReadDir(outside); len(left) > 0 {
		t.Errorf("made %v", left)
	}
}

func TestCreatedSandboxPathsBelongToSandboxOwner(t *testing.T) {
	isolatetest.NeedRoot(t)
	sp := spec(t, inSandbox(mesos.Volume_Source_SandboxPath_SELF, "a/b", "/data"))
	there := filepath.Join(sp.Sandbox, "a")
	if err := errors.Join(os.Mkdir(there, 0o700), os.Chown(there, 7, 7), os.Chown(sp.Sandbox, 65534, 65533)); err != nil {
		t.Fatal(err)
	}
	if err := step(t, "", "").Prepare(t.Context(), sp); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string][2]uint32{there: {7, 7}, there + "/b": {65534, 65533}} {
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if s := info.Sys().(*syscall.Stat_t); s.Uid != want[0] || s.Gid != want[1] {
			t.Errorf("%s is owned by %d:%d, want %v", path, s.Uid, s.Gid, want)
		}
	}
}

func TestSecretsAreNotWrittenToDisk(t *testing.T) {
	s := step(t, "", "")
	sp := spec(t, asSecret("one", "a"), asSecret("two", "/run/b"))
	if err := s.Prepare(t.Context(), sp); err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"one", "two"} {
		v := sp.Volumes[i]
		if f := v.Files.List[0]; string(f.Data) != want || f.Mode != 0o400 || v.Source != "" || !v.ReadOnly {
			t.Errorf("%+v: %+v", v, f)
		}
	}
}

func TestSecretReferenceNeedsASecretDirectory(t *testing.T) {
	s := step(t, "", "")
	reference := asSecret("", "a")
	reference.Source.Secret = &mesos.Secret{Type: mesos.Secret_REFERENCE.Enum(), Reference: &mesos.Secret_Reference{Name: new("key")}}
	_, _, err := prepared(t, s, reference)
	expectRejected(t, err, "this node has no secret_dir")
}

func TestMemory(t *testing.T) {
	s := step(t, "", "")
	for _, c := range []struct {
		volume  *mesos.Volume
		options string // expected mount options; "" if the volume must be rejected
		why     string
	}{
		{docker("tmpfs", "/cache"), "mode=1777", ""},
		{docker("tmpfs", "/cache", "size", "64m", "mode", "700"), "mode=1777,size=64m,mode=700", ""},
		{docker("local", "/cache", "type", "tmpfs", "device", "tmpfs", "o", "size=1G,uid=7,nodev"), "mode=1777,size=1g,uid=7", ""},
		{docker("local", "/cache", "type", "nfs"), "", `driver "local" is not supported`}, {docker("local", "/cache"), "", "local_volumes"}, {docker("rexray", "/cache"), "", `driver "rexray" is not supported`},
		{docker("tmpfs", "/cache", "size", "lots"), "", `tmpfs option size: invalid value "lots"`},
		{docker("tmpfs", "/cache", "size", "1,mode=7777777"), "", "invalid value"},
		{docker("tmpfs", "/cache", "huge", "always"), "", `tmpfs option "huge" is not supported`},
	} {
		got, _, err := prepared(t, s, c.volume)
		if c.options == "" {
			expectRejected(t, err, c.why)
			continue
		}
		expectVolume(t, got, isolate.Volume{Memory: &c.options, Target: "/cache"}, err)
	}
	sp := spec(t)
	sp.Container.Docker = &mesos.ContainerInfo_DockerInfo{Parameters: []*mesos.Parameter{
		{Key: new("env"), Value: new("A=1")}, {Key: new("tmpfs"), Value: new("/run/x:ro,size=1m")},
	}}
	if err := s.Prepare(t.Context(), sp); err != nil {
		t.Fatal(err)
	}
	expectVolume(t, sp.Volumes[0], isolate.Volume{Memory: new("mode=1777,size=1m"), Target: "/run/x", ReadOnly: true}, nil)
	*sp.Container.Docker.Parameters[1].Value = "run"
	expectRejected(t, s.Prepare(t.Context(), sp), `parameter tmpfs of DockerInfo: "run": not an absolute path`)
}

func TestNamedVolumesPersist(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "volumes")
	s, err := New(Config{LocalDir: dir})
	if err != nil {
		t.Fatal(err)
	}
	for _, driver := range []string{"local", "", "local"} {
		got, _, err := prepared(t, s, docker(driver, "/data"))
		expectVolume(t, got, isolate.Volume{Source: filepath.Join(dir, "cache"), Target: "/data"}, err)
		file := filepath.Join(dir, "cache", "kept")
		if _, err := os.Stat(file); err != nil && driver == "" {
			t.Error("the volume lost its file, so it was recreated instead of reused")
		}
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if info, err := os.Stat(filepath.Join(dir, "cache")); err != nil || info.Mode().Perm() != 0o777 {
		t.Errorf("%v, %v", info.Mode(), err)
	}
	for _, name := range []string{"", "..", "a/b", "-x"} {
		v := docker("local", "/data")
		v.Source.DockerVolume.Name = &name
		_, _, err := prepared(t, s, v)
		expectRejected(t, err, "not a valid volume name")
	}
	path := docker("local", "/data")
	path.Source.DockerVolume.Name = new("/etc")
	_, _, err = prepared(t, s, path)
	expectRejected(t, err, "host path /etc is not allowed on this node")
	got, _, err := prepared(t, step(t, "/etc", ""), path)
	expectVolume(t, got, isolate.Volume{Source: "/etc", Within: "/etc", Target: "/data"}, err)
}

func TestTargets(t *testing.T) {
	for _, c := range []struct{ to, want, why string }{
		{"a/b", "a/b", ""}, {"/a//b/", "/a/b", ""}, {"/mnt/mesos/sandbox/a", "a", ""}, {"/dev/shm", "/dev/shm", ""},
		{"", "", "empty"}, {".", "", "below the sandbox or the root"}, {"/", "", "below"}, {"../a", "", "below"}, {"/mnt/mesos/sandbox", "", "below"},
		{"/proc/sys", "", "reserved for the container"}, {"/dev", "", "reserved for the container"}, {"/sys", "", "reserved for the container"}, {"a\x00b", "", "null byte"},
	} {
		got, _, err := prepared(t, step(t, "/etc", ""), host("/etc", c.to, ro))
		if c.why != "" {
			expectRejected(t, err, c.why)
		} else if err != nil || got.Target != c.want {
			t.Errorf("container path %q is mounted at %q (error %v), want %q", c.to, got.Target, err, c.want)
		}
	}
}

func TestDuplicateTargetsAreRejected(t *testing.T) {
	sp := spec(t, host("/etc", "/a/b", ro), host("/etc", "/a", ro), host("/etc", "/a/", ro))
	expectRejected(t, step(t, "/etc", "").Prepare(t.Context(), sp), `volume at "/a": another volume is mounted`)
	sp = spec(t, host("/etc", "data/x", ro), host("/etc", "data", ro))
	sp.Volumes = []isolate.Volume{{Source: "/persistent", Target: "data"}}
	expectRejected(t, step(t, "/etc", "").Prepare(t.Context(), sp), `volume at "data": another volume is mounted`)
}

func TestDefaultContainerInfoIsApplied(t *testing.T) {
	open := func(text string) (*Step, error) { return New(Config{Default: text}) }
	s, err := open(`{"type":"MESOS","volumes":[{"host_path":"/etc","container_path":"/shared","mode":"RO"},{"host_path":"own","container_path":"/own","mode":"RW"}]}`)
	if err != nil {
		t.Fatal(err)
	}
	sp := &isolate.Spec{ID: "c1", Sandbox: t.TempDir()}
	if err := s.Prepare(t.Context(), sp); err != nil {
		t.Fatal(err)
	}
	want := []isolate.Volume{{Source: "/etc", Within: "/etc", Target: "/shared", ReadOnly: true}, {Source: filepath.Join(sp.Sandbox, "own"), Within: sp.Sandbox, Target: "/own"}}
	if !reflect.DeepEqual(sp.Volumes, want) {
		t.Errorf("got volumes %+v, want %+v", sp.Volumes, want)
	}
	asks := spec(t)
	if err := s.Prepare(t.Context(), asks); err != nil || len(asks.Volumes) > 0 {
		t.Errorf("a task with its own container got volumes %+v (error %v), want none", asks.Volumes, err)
	}
	_, _, err = prepared(t, s, host("/etc", "/a", rw))
	expectRejected(t, err, "read-only")
	for text, why := range map[string]string{
		`{"type":"MESOS","hostname":"x"}`: "only volumes", `{"type":"DOCKER","docker":{"image":"x"}}`: "only volumes", `{"volumes":[]}`: "type",
		`{"type":"MESOS","volumes":[{"mode":"RO","container_path":"/x","image":{"type":"DOCKER","docker":{"name":"x"}}}]}`: "an image volume cannot",
	} {
		if _, err := open(text); err == nil || !strings.Contains(err.Error(), why) || !strings.Contains(err.Error(), "default_container_info") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestPrepareSkipsImagesAndKeepsCallersSpec(t *testing.T) {
	image := &mesos.Volume{Mode: ro.Enum(), ContainerPath: new("/i"), Image: &mesos.Image{Type: mesos.Image_DOCKER.Enum()}}
	asked := spec(t, image, host("/etc", "/a", ro))
	sp := *asked
	sp.Volumes = make([]isolate.Volume, 0, 4)
	if err := step(t, "/etc", "").Prepare(t.Context(), &sp); err != nil {
		t.Fatal(err)
	}
	if left := sp.Container.GetVolumes(); len(left) != 1 || left[0] != image && !proto.Equal(left[0], image) {
		t.Errorf("left %v", left)
	}
	if len(asked.Container.GetVolumes()) != 2 || len(asked.Volumes) != 0 {
		t.Errorf("the caller's spec was modified: %+v", asked)
	}
}

func TestUnsupportedVolumesAreRejected(t *testing.T) {
	csi := &mesos.Volume{Mode: rw.Enum(), ContainerPath: new("/a"), Source: &mesos.Volume_Source{Type: mesos.Volume_Source_CSI_VOLUME.Enum()}}
	_, _, err := prepared(t, step(t, "", ""), csi)
	expectRejected(t, err, `volume at "/a": source.type CSI_VOLUME is not supported`)
	shared := host("/etc", "/a", rw)
	shared.Source.HostPath.MountPropagation = &mesos.MountPropagation{Mode: mesos.MountPropagation_BIDIRECTIONAL.Enum()}
	_, _, err = prepared(t, step(t, "/etc", ""), shared)
	expectRejected(t, err, "mount_propagation BIDIRECTIONAL")
	debug := spec(t, host("/etc", "/a", ro))
	debug.Debug = true
	expectRejected(t, step(t, "/etc", "").Prepare(t.Context(), debug), "debug container")
}
