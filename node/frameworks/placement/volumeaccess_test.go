package placement

import (
	"testing"

	"muster/node/frameworks/app"
)

// No definition mounts this volume, but its files run with all privileges.
func TestKubernetesNodeStateIsProtectedFromGroupUsers(t *testing.T) {
	for _, c := range []struct {
		group, owner, directory string
		denied                  bool
	}{
		{"/kubernetes", "/kubernetes/a", "node-state-1", true},
		{"/kubernetes/a", "/kubernetes/a", "./node-state-1/containerd", true},
		{"/kubernetes", "/kubernetes/a", "data", false},
		{"/kubernetes", "/kubernetes/a", ".", true},
		{"/shop", "/shop", "node-state-1", false},
		{"", "/kubernetes/a", "node-state-1", false},
	} {
		if err := (Policy{}).CheckGroupVolume(c.group, c.owner, c.directory, nil); (err != nil) != c.denied {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestProtectedVolumeIsNotReachableThroughTheGroupsDirectory(t *testing.T) {
	for _, c := range []struct {
		protected, mounted string
		denied             bool
	}{{"data", ".", true}, {".", "data", true}, {"data", "other", false}} {
		all := Workloads{"/shop/db": {{
			Secrets:   map[string]app.Secret{"key": {Source: "/bank/key"}},
			Container: &app.Container{Volumes: []app.Volume{{ContainerPath: "/data", Mode: "RW", GroupVolume: c.protected}}},
		}}}
		if err := (Policy{}).CheckGroupVolume("/shop", "/shop", c.mounted, all); (err != nil) != c.denied {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
