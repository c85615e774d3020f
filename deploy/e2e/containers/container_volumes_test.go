package containers

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/mesos"
)

// volumeAt returns a volume that mounts source at the container path to.
func volumeAt(to string, mode mesos.Volume_Mode, source *mesos.Volume_Source) *mesos.Volume {
	return &mesos.Volume{ContainerPath: &to, Mode: mode.Enum(), Source: source}
}

func hostPath(path string) *mesos.Volume_Source {
	return &mesos.Volume_Source{Type: mesos.Volume_Source_HOST_PATH.Enum(), HostPath: &mesos.Volume_Source_HostPath{Path: &path}}
}

func withVolumes(volumes ...*mesos.Volume) func(*mesos.TaskInfo) {
	return func(info *mesos.TaskInfo) {
		info.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Volumes: volumes}
	}
}

// A task can mount every kind of volume, but only host paths that the operator has allowed.
func TestVolumesOfContainers(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 1)
	d := c.Nodes[0]
	data, conf := t.TempDir(), t.TempDir()
	for _, dir := range []string{data, conf} {
		if err := os.WriteFile(filepath.Join(dir, "file"), []byte("of "+filepath.Base(filepath.Dir(dir))+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chmod(data, 0o777); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("/etc", filepath.Join(data, "link")); err != nil {
		t.Fatal(err)
	}
	shared := t.TempDir()
	d.RestartWith("--host-path-volumes", data+","+conf+":ro", "--host-path-volume-force-creation", data+"/new",
		"--default-container-info", `{"type":"MESOS","volumes":[{"host_path":"`+shared+`","container_path":"/shared-of-all","mode":"RW"}]}`,
		"--executor-environment-variables", `{"SITE":"here"}`)
	c.AwaitLeader()
	f := e2e.Subscribe(t, d, client.JSON, nil)
	f.LaunchOne("plain", "echo $SITE > /shared-of-all/plain")
	f.LaunchPod("pod", map[string]string{"inner": "echo $SITE > /shared-of-all/inner"})
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "plain", "inner")
	for _, name := range []string{"plain", "inner"} {
		if b, err := os.ReadFile(filepath.Join(shared, name)); string(b) != "here\n" {
			t.Errorf("%s wrote %q, %v", name, b, err)
		}
	}
	f.LaunchOne("all", `cat /data-of-task/file conf/file && echo w > /data-of-task/written && ! touch conf/x 2>/dev/null &&
		touch /new-of-task 2>/dev/null; ls -d /new-of-task && echo hi > own/x && cat /own-of-task/x &&
		stat -c '%a %U' key && cat key && stat -f -c %T /scratch-of-task && echo s > /scratch-of-task/x && echo done`, withVolumes(
		volumeAt("/data-of-task", mesos.Volume_RW, hostPath(data)),
		volumeAt("conf", mesos.Volume_RO, hostPath(conf)),
		volumeAt("/new-of-task", mesos.Volume_RW, hostPath(data+"/new/deep")),
		volumeAt("/own-of-task", mesos.Volume_RW, &mesos.Volume_Source{Type: mesos.Volume_Source_SANDBOX_PATH.Enum(),
			SandboxPath: &mesos.Volume_Source_SandboxPath{Type: mesos.Volume_Source_SandboxPath_SELF.Enum(), Path: new("own")}}),
		volumeAt("key", mesos.Volume_RO, &mesos.Volume_Source{Type: mesos.Volume_Source_SECRET.Enum(),
			Secret: &mesos.Secret{Type: mesos.Secret_VALUE.Enum(), Value: &mesos.Secret_Value{Data: []byte("hush\n")}}}),
		volumeAt("/scratch-of-task", mesos.Volume_RW, &mesos.Volume_Source{Type: mesos.Volume_Source_DOCKER_VOLUME.Enum(),
			DockerVolume: &mesos.Volume_Source_DockerVolume{Driver: new("tmpfs"), Name: new("scratch")}}),
	), func(info *mesos.TaskInfo) { info.Command.User = new("nobody") })
	f.AwaitTerminal("all")
	out := d.AwaitSandboxFile(f.ID(), "all", "stdout")
	if s := f.Status("all"); s.GetState() != mesos.TaskState_TASK_FINISHED || !strings.HasSuffix(out, "/new-of-task\nhi\n400 nobody\nhush\ntmpfs\ndone\n") {
		t.Errorf("%v, output %q, errors %q", s, out, d.AwaitSandboxFile(f.ID(), "all", "stderr"))
	}
	if b, err := os.ReadFile(filepath.Join(data, "written")); string(b) != "w\n" {
		t.Errorf("%q, %v", b, err)
	}
	if left, err := os.ReadDir(filepath.Join(d.Dir, "volume-secrets")); !os.IsNotExist(err) {
		t.Errorf("the secret was written to disk: %v, %v", left, err)
	}
	for name, c := range map[string]struct{ path, why string }{
		"outside": {"/etc", "host path /etc is not allowed on this node: add it to the host_path_volumes setting"},
		"through": {data + "/link", "points outside " + data},
		"writes":  {conf, "read-only (setting host_path_volumes), but mode is RW"},
	} {
		f.LaunchOne(name, "true", withVolumes(volumeAt("host", mesos.Volume_RW, hostPath(c.path))))
		f.AwaitState(mesos.TaskState_TASK_FAILED, name)
		s := f.Status(name)
		if s.GetReason() != mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED || !strings.Contains(s.GetMessage(), c.why) {
			t.Errorf("%s: %v", name, s)
		}
	}
}
