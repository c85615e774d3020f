package node

import (
	"testing"

	"muster/isolate"
)

func TestContainerOfCgroup(t *testing.T) {
	for cgroup, want := range map[string]string{
		"/muster/c1":                    "c1",
		"/muster-revocable/c1/own":      "c1",
		"/muster-batch/c1/own":          "c1",
		"/muster/c1/c1.c2/own":          "c1",
		"/old.slice/muster/c3/c3.c4":    "c3", // started under a different cgroups_root
		"/system.slice/ssh.service":     "",
		"/muster":                       "",
		"/":                             "",
		"/muster-other/user.slice/tree": "",
	} {
		if got := containerOf(cgroup, "muster", func(id isolate.ID) bool { return id == "c3" || id == "c3.c4" }); got != want {
			t.Errorf("containerOf(%q) = %q, want %q", cgroup, got, want)
		}
	}
}
