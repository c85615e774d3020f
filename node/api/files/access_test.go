package files

import (
	"errors"
	"os"
	"testing"

	"muster/offers/acl"
	"muster/offers/mesos"
)

type oneSandbox string

func (s oneSandbox) Sandbox(_, _, _ string) (string, error)          { return string(s), nil }
func (oneSandbox) SandboxUser(_, _ string) string                    { return "nobody" }
func (oneSandbox) SandboxFramework(_, _ string) *mesos.FrameworkInfo { return nil }

func TestViewerCannotReadOtherFilesThroughLinks(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(
		os.Mkdir(dir+"/tasks", 0o700), os.WriteFile(dir+"/stdout", []byte("x"), 0o600),
		os.WriteFile(dir+"/key", []byte("x"), 0o600), os.WriteFile(dir+"/tasks/key", []byte("x"), 0o600),
		os.Symlink("key", dir+"/stdout.link"), os.Symlink("../key", dir+"/tasks/link"), os.Symlink("..", dir+"/tasks/t"),
		os.Link(dir+"/key", dir+"/stdout.hard"),
	); err != nil {
		t.Fatal(err)
	}
	rules := (*acl.Rules)(nil).WithUsers(acl.Grants{"v": {Role: acl.Viewer}})
	viewer := &Files{sandboxes: oneSandbox(dir), rules: rules, principal: "v", watcher: &watcher{}}
	admin := &Files{sandboxes: oneSandbox(dir), rules: rules, principal: acl.Root}
	for name, want := range map[string]bool{
		"stdout": true, "tasks/t/stdout": true, "stdout.link": false, "tasks/link": false, "tasks/key": false,
		"stdout.hard": false,
	} {
		name = "/frameworks/f/executors/e/runs/latest/" + name
		if _, _, err := viewer.Read(name, 0, nil); (err == nil) != want {
			t.Errorf("Read(%s): %v, want allowed = %v", name, err, want)
		}
		if c, err := viewer.ReadOutput(name, 0, make([]byte, 1)); (c.N > 0) != want {
			t.Errorf("ReadOutput(%s): %v, want allowed = %v", name, err, want)
		}
		if _, err := viewer.OutputSamples(name); (err == nil) != want {
			t.Errorf("OutputSamples(%s): %v, want allowed = %v", name, err, want)
		}
		stop, err := viewer.WatchOutput(name, func() {})
		if err == nil {
			stop()
		}
		if (err == nil) != want {
			t.Errorf("WatchOutput(%s): %v, want allowed = %v", name, err, want)
		}
		if _, _, err := admin.Read(name, 0, nil); err != nil {
			t.Errorf("Read(%s) as an admin: %v", name, err)
		}
	}
}
