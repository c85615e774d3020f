package runc

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestProbeNamesTheMissingFeature(t *testing.T) {
	unified := func(controllers string) []MissingFeature {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "cgroup.controllers"), []byte(controllers), 0o600); err != nil {
			t.Fatal(err)
		}
		return checkControllers(map[string]string{"": dir})
	}
	for want, got := range map[string][]MissingFeature{
		"cgroup_enable=memory":  unified("cpuset cpu io pids\n"),
		"the cpu cgroup":        unified("cpuset memory pids\n"),
		"the pids cgroup":       checkControllers(map[string]string{"": "", "cpu,cpuacct": "", "memory": ""}),
		"no cgroup file system": checkControllers(nil),
		"lacks mount_setattr": checkSystemCalls(func(number uintptr) error {
			return map[bool]error{true: unix.ENOSYS, false: unix.EINVAL}[number == unix.SYS_MOUNT_SETATTR]
		}),
	} {
		if len(got) != 1 || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("got %q, want only %q", got, want)
		}
	}
}
