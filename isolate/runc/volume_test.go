package runc_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"muster/isolate"
)

// volume creates a host directory with a file in it.
func (b *bench) volume(name string) string {
	b.t.Helper()
	dir := filepath.Join(b.t.TempDir(), name)
	if err := os.Mkdir(dir, 0o755); err != nil {
		b.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "file"), []byte(name+"\n"), 0o644); err != nil {
		b.t.Fatal(err)
	}
	return dir
}

func TestVolumesAreMountedAtTargets(t *testing.T) {
	b := newBench(t)
	hidden, err := os.MkdirTemp("/var", "muster-test-") // not in /tmp, which containers do not share with the host
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(hidden)
	b.cfg.Hidden = []string{hidden}
	b.Driver = b.open()
	data, fixed, apart := b.volume("data"), b.volume("fixed"), b.volume("apart")
	spec := b.shell("")
	spec.Sandbox = filepath.Join(hidden, "sandbox")
	if err := os.Mkdir(spec.Sandbox, 0o755); err != nil {
		t.Fatal(err)
	}
	spec.Volumes = []isolate.Volume{
		{Source: data, Target: "a/data"}, {Source: fixed, Target: "fixed", ReadOnly: true}, {Source: apart, Target: "/srv-of-task/apart"},
	}
	*spec.Command.Value = "cat a/data/file fixed/file /srv-of-task/apart/file; echo w > a/data/written; " +
		"cat " + spec.Sandbox + "/a/data/written; touch fixed/x 2>/dev/null || echo read-only; echo w > /srv-of-task/apart/written"
	if _, out := b.run(spec); out != "data\nfixed\napart\nw\nread-only\n" {
		t.Errorf("output %q", out)
	}
	for _, dir := range []string{data, apart} {
		if body, err := os.ReadFile(filepath.Join(dir, "written")); err != nil || string(body) != "w\n" {
			t.Errorf("%s: %q, %v", dir, body, err)
		}
	}
	if mounts, err := os.ReadFile("/proc/self/mountinfo"); err != nil || strings.Contains(string(mounts), data) {
		t.Errorf("expected the volume to be mounted only in the container, but the host has it too (error: %v)", err)
	}
}

// As in Docker, volumes can be nested regardless of the order in which they are listed. A symlink cannot redirect the
// inner volume to a place outside the outer volume.
func TestVolumesCanBeNested(t *testing.T) {
	b := newBench(t)
	outer, inner, led := b.volume("outer"), b.volume("inner"), b.volume("led")
	if err := os.Symlink("/srv-of-task/elsewhere", filepath.Join(outer, "link")); err != nil {
		t.Fatal(err)
	}
	spec := b.shell("cat /srv-of-task/data/file /srv-of-task/data/deep/inner/file data/file data/deep/inner/file; echo w > /srv-of-task/data/deep/inner/written")
	for _, at := range []string{"/srv-of-task/data", "data"} {
		spec.Volumes = append(spec.Volumes, isolate.Volume{Source: inner, Target: at + "/deep/inner"}, isolate.Volume{Source: outer, Target: at})
	}
	if exit, out := b.run(spec); exit.Code != 0 || out != "outer\ninner\nouter\ninner\n" {
		t.Errorf("%+v, output %q", exit, out)
	}
	if body, err := os.ReadFile(filepath.Join(inner, "written")); string(body) != "w\n" {
		t.Errorf("%q, %v", body, err)
	}
	spec = b.shell("true")
	spec.Volumes = []isolate.Volume{{Source: outer, Target: "/srv-of-task"}, {Source: led, Target: "/srv-of-task/link/x"}}
	if _, err := b.Start(t.Context(), spec); err == nil || !strings.Contains(err.Error(), "mount point") {
		t.Errorf("symlink that leads out of a volume: got %v, want a mount point error", err)
	}
}

// A task that shares the outer sandbox may have planted a FIFO at the mount point.
func TestFIFOAtMountPointDoesNotBlockStart(t *testing.T) {
	b := newBench(t)
	spec := b.shell("cat file")
	spec.Volumes = []isolate.Volume{{Source: filepath.Join(b.volume("v"), "file"), Target: "file"}}
	if err := unix.Mkfifo(filepath.Join(spec.Sandbox, "file"), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, out := b.run(spec); out != "v\n" {
		t.Errorf("output %q", out)
	}
}

// The driver chowns volumes to the container's user. Other components cannot do that, because the user may be defined
// only in the image.
func TestVolumesAreChownedToContainerUser(t *testing.T) {
	b := newBench(t)
	data, later, others := b.volume("data"), b.volume("later"), b.volume("others")
	spec := b.shell("touch data/x && echo mine; touch others/x 2>/dev/null || echo not; until touch later/x 2>/dev/null; do sleep 0.1; done")
	spec.User = "nobody"
	spec.Volumes = []isolate.Volume{{Source: data, Target: "data"}, {Source: others, Target: "others"}}
	spec.ChownDirs = []string{data}
	b.start(spec)
	now := append(spec.Volumes, isolate.Volume{Source: later, Target: "later"})
	if err := b.Remount(spec.ID, spec.Volumes, now, []string{later}); err != nil {
		t.Fatal(err)
	}
	if exit := b.wait(spec); exit.Code != 0 || b.output(spec) != "mine\nnot\n" {
		t.Errorf("%+v: %s", exit, b.output(spec))
	}
}

// The tasks of a pod may share a volume but run as different users. Root can write to it without owning it.
func TestNestedRootDoesNotChownVolumes(t *testing.T) {
	b := newBench(t)
	pod := b.shell("exec sleep 1000")
	b.start(pod)
	shared := b.volume("shared")
	for _, user := range []string{"nobody", "root"} {
		spec := b.in(pod, "touch v/$USER && stat -c %U v")
		spec.User, spec.Env = user, []string{"USER=" + user, "PATH=/usr/bin:/bin"}
		spec.Volumes, spec.ChownDirs = []isolate.Volume{{Source: shared, Target: "v"}}, []string{shared}
		if exit, out := b.run(spec); exit.Code != 0 || out != "nobody\n" {
			t.Errorf("%s: %+v, %s", user, exit, out)
		}
	}
}

// A sandbox volume can also be mounted outside the sandbox, at the path where a program expects it.
func TestSandboxVolumeCanBeMountedElsewhere(t *testing.T) {
	b := newBench(t)
	kept := b.volume("kept")
	spec := b.shell("echo more >> /srv-of-task/file; cat kept/file; stat -c %U /srv-of-task/file")
	spec.Volumes = []isolate.Volume{{Source: kept, Target: "kept"},
		{Source: filepath.Join(spec.Sandbox, "kept"), Within: spec.Sandbox, Target: "/srv-of-task"}}
	if exit, out := b.run(spec); exit.Code != 0 || out != "kept\nmore\nroot\n" {
		t.Errorf("%+v, %s", exit, out)
	}
}

func TestVolumeTargetCannotEscapeRoot(t *testing.T) {
	b := newBench(t)
	spec := b.shell("cat /run/muster-test-volume/file")
	spec.Volumes = []isolate.Volume{{Source: b.volume("v"), Target: "/var/run/muster-test-volume"}}
	if info, err := os.Lstat("/var/run"); err != nil || info.Mode()&os.ModeSymlink == 0 {
		t.Fatal("this test needs /var/run to be a symlink")
	}
	if exit, out := b.run(spec); exit.Code != 0 || out != "v\n" {
		t.Errorf("%+v, output %q", exit, out)
	}
	if _, err := os.Stat("/run/muster-test-volume"); err == nil {
		t.Error("a mount point was created on the host")
	}
}

func TestVolumeNeedsItsMountPoint(t *testing.T) {
	b := newBench(t)
	spec := b.shell("true")
	spec.Volumes = []isolate.Volume{{Source: b.volume("v"), Target: "/etc/muster-test-volume"}}
	_, err := b.Start(t.Context(), spec)
	if err == nil || !strings.Contains(err.Error(), "volume at /etc/muster-test-volume: mount point: the path does not exist") {
		t.Errorf("Start: %v", err)
	}
	if _, err := os.Lstat("/etc/muster-test-volume"); err == nil {
		t.Error("a mount point was created on the host")
	}
}

func TestVolumesMayBeFiles(t *testing.T) {
	b := newBench(t)
	dir := b.volume("v")
	spec := b.shell("cat conf/file /own-of-task/file; echo more >> conf/file; echo x >> /own-of-task/file || echo read-only")
	spec.Volumes = []isolate.Volume{
		{Source: filepath.Join(dir, "file"), Target: "conf/file"}, {Source: filepath.Join(dir, "file"), Target: "/own-of-task/file", ReadOnly: true},
	}
	if _, out := b.run(spec); out != "v\nv\nread-only\n" {
		t.Errorf("output %q", out)
	}
	if body, err := os.ReadFile(filepath.Join(dir, "file")); string(body) != "v\nmore\n" {
		t.Errorf("%q, %v", body, err)
	}
}

func TestVolumeSourceCannotEscapeThroughSymlink(t *testing.T) {
	b := newBench(t)
	dir := b.volume("v")
	for name, to := range map[string]string{"out": "/etc", "up": "../..", "in": "./deep"} {
		if err := os.Symlink(to, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.MkdirAll(filepath.Join(dir, "deep", "er"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ path, why string }{
		{"out", "points outside " + dir}, {"out/ssl", "points outside " + dir}, {"up", "points outside " + dir}, {"in/er", ""}, {"absent", "no such file"},
	} {
		spec := b.shell("ls -d data")
		spec.Volumes = []isolate.Volume{{Source: filepath.Join(dir, c.path), Target: "data", Within: dir}}
		_, err := b.Start(t.Context(), spec)
		if (err == nil) != (c.why == "") || err != nil && !strings.Contains(err.Error(), c.why) {
			t.Errorf("%s: %v, want %q", c.path, err, c.why)
		}
	}
}

// Another container that shares the sandbox may plant a symlink at a mount point.
func TestVolumeTargetCannotEscapeSandbox(t *testing.T) {
	b := newBench(t)
	spec := b.shell("true")
	outside := b.volume("outside")
	if err := os.Symlink(outside, filepath.Join(spec.Sandbox, "a")); err != nil {
		t.Fatal(err)
	}
	spec.Volumes = []isolate.Volume{{Source: b.volume("v"), Target: "a/b"}}
	if _, err := b.Start(t.Context(), spec); err == nil || !strings.Contains(err.Error(), "volume at a/b: mount point") {
		t.Errorf("Start: %v", err)
	}
	if _, err := os.Lstat(filepath.Join(outside, "b")); err == nil {
		t.Error("a mount point was created outside the sandbox")
	}
}

func TestVolumeDoesNotExposeHiddenPaths(t *testing.T) {
	b := newBench(t)
	dir := b.volume("v")
	secret := filepath.Join(dir, "deep", "secret")
	if err := os.MkdirAll(filepath.Join(secret, "er"), 0o755); err != nil {
		t.Fatal(err)
	}
	spec := b.shell("ls -A data/deep; ls -A data/deep/secret; cat data/file; rmdir data/deep/secret; mv data/deep/secret data/x; ls data/x")
	spec.HiddenPaths = []string{secret}
	spec.Volumes = []isolate.Volume{{Source: dir, Target: "data", Within: dir}}
	if _, out := b.run(spec); out != "secret\nv\n" {
		t.Errorf("output %q", out)
	}
	spec = b.shell("true")
	spec.HiddenPaths = []string{secret}
	spec.Volumes = []isolate.Volume{{Source: filepath.Join(secret, "er"), Target: "data", Within: dir}}
	if _, err := b.Start(t.Context(), spec); err == nil || !strings.Contains(err.Error(), "hidden from containers") {
		t.Errorf("Start: %v", err)
	}
}

func TestVolumesInMemory(t *testing.T) {
	b := newBench(t)
	options := "size=1m,mode=1777"
	spec := b.shell("stat -c %a /cache-of-task; stat -f -c %T /cache-of-task scratch; head -c 2000000 /dev/zero > /cache-of-task/big || echo full; echo ok > scratch/x; cat scratch/x")
	spec.User = "nobody"
	spec.Volumes = []isolate.Volume{{Memory: &options, Target: "/cache-of-task"}, {Memory: &options, Target: "scratch"}}
	if _, out := b.run(spec); out != "1777\ntmpfs\ntmpfs\nfull\nok\n" {
		t.Errorf("output %q", out)
	}
	if left, err := os.ReadDir(filepath.Join(spec.Sandbox, "scratch")); err != nil || len(left) > 0 {
		t.Errorf("the volume's files appear in the sandbox: %v, %v", left, err)
	}
}

func TestSecretIsPrivateAndInMemory(t *testing.T) {
	b := newBench(t)
	secret := func(mode uint32) *isolate.Files {
		return &isolate.Files{List: []isolate.File{{Mode: mode, Data: []byte("v\n")}}}
	}
	spec := b.shell("stat -c '%a %U' key /key-of-task; stat -f -c %T key; cat key; echo more > /key-of-task; cat /key-of-task; echo x > key || echo read-only")
	spec.User = "nobody"
	spec.Volumes = []isolate.Volume{{Files: secret(0o400), Target: "key", ReadOnly: true}, {Files: secret(0o600), Target: "/key-of-task"}}
	if _, out := b.run(spec); out != "400 nobody\n600 nobody\nramfs\nv\nmore\nread-only\n" {
		t.Errorf("output %q", out)
	}
	if body, err := os.ReadFile(filepath.Join(spec.Sandbox, "key")); err != nil || len(body) > 0 {
		t.Errorf("the secret appears in the sandbox: %q, %v", body, err)
	}
}

func TestFileTreeAndPrivateVariablesStayOffDisk(t *testing.T) {
	b := newBench(t)
	spec := b.shell("cd /conf-of-task; stat -c '%n %a %u:%g' . a a/run empty; a/run; echo $PRIVATE $PUBLIC")
	spec.Env, spec.PrivateEnv = append(spec.Env, "PRIVATE=hunter2", "PUBLIC=1"), []string{"PRIVATE"}
	spec.Volumes = []isolate.Volume{{Target: "/conf-of-task", ReadOnly: true, Files: &isolate.Files{
		UID: new(70), GID: new(71), Executable: true, List: []isolate.File{
			{Path: "a/run", Mode: 0o555, Data: []byte("#!/bin/sh\necho ran")}, {Path: "empty", Dir: true, Mode: 0o700},
		},
	}}}
	if _, out := b.run(spec); out != ". 755 70:71\na 755 70:71\na/run 555 70:71\nempty 700 70:71\nran\nhunter2 1\n" {
		t.Errorf("output %q", out)
	}
}

func TestHiddenDirectoriesOfASpecAreNotSeen(t *testing.T) {
	b := newBench(t)
	dir := b.volume("disk")
	spec := b.shell("ls -A " + dir + " | wc -l; cat data/file")
	spec.HiddenPaths = []string{dir, filepath.Join(dir, "absent")}
	spec.Volumes = []isolate.Volume{{Source: dir, Target: "data"}}
	if _, out := b.run(spec); !strings.HasPrefix(out, "0\n") || !strings.HasSuffix(out, "disk\n") {
		t.Errorf("output %q", out)
	}
}

// A volume can be added to and removed from a running container, and it appears at both paths of the sandbox. The
// container cannot redirect the mount by renaming directories or creating symlinks.
func TestRemountChangesVolumesOfRunningContainer(t *testing.T) {
	b := newBench(t)
	hidden, err := os.MkdirTemp("/var", "muster-test-") // not in /tmp, which containers do not share with the host
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(hidden)
	b.cfg.Hidden = []string{hidden}
	b.Driver = b.open()
	spec := b.shell("mkdir links; ln -s /tmp links/out; while :; do sleep 0.1; done")
	spec.Sandbox = filepath.Join(hidden, "sandbox")
	if err := os.Mkdir(spec.Sandbox, 0o755); err != nil {
		t.Fatal(err)
	}
	one, two := b.volume("one"), b.volume("two")
	first := isolate.Volume{Source: one, Target: "a/one"}
	second := isolate.Volume{Source: two, Target: "a/two", ReadOnly: true}
	spec.Volumes = []isolate.Volume{first}
	b.start(spec)
	sees := func(line, want string) {
		t.Helper()
		d := b.debug(spec, "exec 2>&1; "+line)
		if _, out := b.run(d); out != want {
			t.Errorf("%s: %q, want %q", line, out, want)
		}
	}
	change := func(old, now []isolate.Volume) {
		t.Helper()
		if err := b.Remount(spec.ID, old, now, nil); err != nil {
			t.Fatal(err)
		}
	}
	both := []isolate.Volume{first, second}
	change([]isolate.Volume{first}, both)
	change(nil, both) // repeat the change, as a restarted daemon would
	sees("cat a/one/file a/two/file "+spec.Sandbox+"/a/two/file; touch a/two/x 2>/dev/null || echo no; echo w > a/one/w", "one\ntwo\ntwo\nno\n")
	if body, err := os.ReadFile(filepath.Join(one, "w")); string(body) != "w\n" {
		t.Errorf("written %q, %v", body, err)
	}
	change(both, []isolate.Volume{second})
	sees("ls a/one "+spec.Sandbox+"/a/one a/two/file", "a/two/file\n\n"+spec.Sandbox+"/a/one:\n\na/one:\n")
	moved := isolate.Volume{Source: one, Target: "a/two"}
	change(nil, []isolate.Volume{moved}) // replaces a mount that was never removed
	sees("cat a/two/file", "one\n")
	for _, target := range []string{"/srv/x", "links/out/x", "../x"} {
		if err := b.Remount(spec.ID, nil, []isolate.Volume{{Source: one, Target: target}}, nil); err == nil {
			t.Errorf("a volume was mounted at the invalid target %s", target)
		}
	}
	if mounts, err := os.ReadFile("/proc/self/mountinfo"); err != nil || strings.Contains(string(mounts), one) {
		t.Errorf("expected the volume to be mounted only in the container, but the host has it too (error: %v)", err)
	}
}
