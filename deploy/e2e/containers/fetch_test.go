package containers

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/mesos"
)

// executableArchive returns a gzipped tar archive that contains one executable.
func executableArchive(t *testing.T, name, program string) []byte {
	t.Helper()
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	w := tar.NewWriter(z)
	if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(program))}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write([]byte(program)); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// A task's archive is downloaded, verified against its checksum and extracted. A second task gets it from the cache,
// even after a daemon restart.
func TestFetchedArchiveIsCached_Long(t *testing.T) {
	t.Parallel()
	archive := executableArchive(t, "tools/greet", "#!/bin/sh\necho good day\n")
	sum := sha256.Sum256(archive)
	var asked atomic.Int32
	stuck := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/tools.tar.gz":
			asked.Add(1)
			_, _ = w.Write(archive)
		case "/stuck":
			<-stuck
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	defer close(stuck)
	c := e2e.StartUnsecuredCluster(t, testbed.Config{Nodes: 1}) // the APIs would serve an anonymous download
	d := c.Nodes[0]
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	with := func(value string) func(*mesos.TaskInfo) {
		return func(info *mesos.TaskInfo) {
			info.Command.User = new("nobody")
			info.Command.Uris = []*mesos.CommandInfo_URI{{Value: &value, Cache: new(true)}}
		}
	}
	good := server.URL + "/tools.tar.gz#sha256=" + hex.EncodeToString(sum[:])
	f.LaunchOne("first", "tools/greet; id -un; stat -c %U tools/greet", with(good))
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "first")
	d.AwaitSandboxFile(f.ID(), "first", "stdout", "good day\nnobody\nnobody\n")
	d.AwaitSandboxFile(f.ID(), "first", "stderr", "through the cache", "Unpacked")
	asked.Store(0)
	d.Kill()
	d.MustStart()
	c.AwaitLeader()
	f = e2e.Subscribe(t, d, client.JSON, nil) // the previous stream closed with the daemon
	f.LaunchOne("second", "tools/greet", with(good))
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "second")
	d.AwaitSandboxFile(f.ID(), "second", "stderr", "from the cache")
	if n := asked.Load(); n != 0 {
		t.Errorf("the server got %d requests for a cached file, want none", n)
	}
	for name, want := range map[string]float64{
		"containerizer/fetcher/task_fetches_succeeded": 1, "containerizer/fetcher/cache_size_used_bytes": float64(len(archive)),
	} {
		if got, err := d.Metric(t.Context(), name); err != nil || got != want {
			t.Errorf("%s: %v %v, want %v", name, got, err, want)
		}
	}
	unseen := map[string]string{} // host files that are hidden by a container's own mounts
	for _, dir := range []string{"/run", "/dev/shm"} {
		f, err := os.CreateTemp(dir, "muster-test-")
		if err != nil {
			t.Fatal(err)
		}
		defer os.Remove(f.Name())
		if err := errors.Join(f.Chmod(0o644), f.Close()); err != nil {
			t.Fatal(err)
		}
		unseen[dir] = f.Name()
	}
	wrong := server.URL + "/tools.tar.gz#sha256=" + strings.Repeat("0", 64)
	for id, uri := range map[string]string{"wrong": wrong, "missing": server.URL + "/none", "ftp": "ftp://host/f", "secret": "/etc/shadow", "key": "file://" + d.Dir + "/identity", "service": unseen["/run"], "memory": unseen["/dev/shm"],
		"kernel": "/sys/kernel/uevent_seqnum", "api": d.AgentURL() + "/state", "leader": d.URL() + "/state"} { // the task itself may not call these APIs
		f.LaunchOne(id, "true", with(uri))
		f.AwaitState(mesos.TaskState_TASK_FAILED, id)
		if s := f.Status(id); s.GetReason() != mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED || !strings.Contains(s.GetMessage(), uri) {
			t.Errorf("%s: %v", id, s)
		}
	}
	d.AwaitSandboxFile(f.ID(), "wrong", "stderr", "its sha256 is")
	f.LaunchOne("stuck", "true", with(server.URL+"/stuck"))
	f.AwaitState(mesos.TaskState_TASK_STARTING, "stuck")
	if err := f.Session.Kill(t.Context(), &mesos.TaskID{Value: new("stuck")}, nil); err != nil {
		t.Fatal(err)
	}
	f.AwaitState(mesos.TaskState_TASK_KILLED, "stuck")
}

// A volume with a relative host path mounts the fetched file of that name. This is how Marathon's users get a
// configuration file into an image.
func TestFetchedFileCanBeMounted(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte("fetched"))
	}))
	defer server.Close()
	f := e2e.Subscribe(t, e2e.StartCluster(t, 1).Nodes[0], client.Protobuf, nil)
	f.LaunchOne("mounts", `test "$(cat /tmp/app.conf)" = fetched`, func(info *mesos.TaskInfo) {
		info.Command.Uris = []*mesos.CommandInfo_URI{{Value: new(server.URL + "/app.conf")}}
		info.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Volumes: []*mesos.Volume{{
			HostPath: new("app.conf"), ContainerPath: new("/tmp/app.conf"),
			Mode: mesos.Volume_RO.Enum(),
		}}}
	})
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "mounts")
}
