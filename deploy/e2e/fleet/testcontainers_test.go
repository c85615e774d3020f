//go:build release

package fleet

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"muster/deploy/e2e"
	releases "muster/deploy/release"
	"muster/deploy/testbed"
	"muster/node/fleet/release"
)

// withoutImageMounts returns a copy of a muster binary that passes an invalid option to overlayfs.
func withoutImageMounts(t *testing.T, program string) string {
	binary, err := os.ReadFile(program)
	e2e.NoError(t, err)
	path := filepath.Join(t.TempDir(), "muster")
	// A process that another test starts meanwhile would inherit the open file, which could then not be executed.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	e2e.NoError(t, os.WriteFile(path, bytes.ReplaceAll(binary, []byte("lowerdir"), []byte("lowerdix")), 0o755))
	return path
}

func TestReleaseThatCannotStartContainersStopsInFirstWave(t *testing.T) {
	t.Parallel()
	binary, err := os.ReadFile(withoutImageMounts(t, e2e.Binary))
	e2e.NoError(t, err)
	broken := writeRelease(t, "99.0.0", binary)
	for name, from := range map[string]string{"this release": e2e.Binary, "last release": e2e.Release(t, releases.Last)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := e2e.StartClusterWith(t, testbed.Config{Muster: from, Nodes: 3, Workers: 2, Voters: 1})
			d := c.AwaitLeader()
			_, err := tryRollout(t, d, "upgrade", broken, "--health-timeout", "90s", "--api", d.API())
			if t.Logf("%.600v", err); !strings.Contains(fmt.Sprint(err), "it cannot start containers") {
				t.Error("the release was not rejected for its containers")
			}
			var s release.Status
			e2e.NoError(t, d.GetJSON(t.Context(), release.Path, &s))
			if s.Count(release.Failed) != 1 || s.Count(release.Waiting) != 2 {
				t.Errorf("want one failed and two waiting nodes, got %+v", s)
			}
			c.AwaitLeader()
			for _, n := range c.Nodes {
				if running, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", n.PID())); err != nil || running != from {
					t.Errorf("%s runs %s (%v), want %s", n.IP, running, err, from)
				}
			}
		})
	}
}

func TestNodeThatCouldNotStartContainersAcceptsChanges(t *testing.T) {
	t.Parallel()
	from := withoutImageMounts(t, e2e.Release(t, releases.Last))
	tarball, _ := releaseOf(t, withoutImageMounts(t, e2e.Binary))
	d := e2e.StartClusterWith(t, testbed.Config{Muster: from}).AwaitLeader()
	d.CLI("upgrade", tarball, "--api", d.API())
	d.CLI("node", "settings", "set", "all", "--all", "gc_delay=1h", "--api", d.API())
	state, err := os.ReadFile(filepath.Join(d.Dir, "trial", "state.json"))
	if err != nil || bytes.Count(state, []byte(`"confirmed"`)) != 2 {
		t.Errorf("want two confirmed changes, got %s (%v)", state, err)
	}
}
