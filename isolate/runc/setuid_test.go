package runc_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/isolate"
)

func TestSetuidWorksOnlyOnRequestAndStaysConfined(t *testing.T) {
	for _, c := range []struct{ requested, userNamespace bool }{{false, false}, {true, false}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			b := newBench(t)
			b.cfg.Users = c.userNamespace
			b.Driver = b.open()
			setuid := func(args string) isolate.Spec {
				spec := b.image(args)
				if err := os.Chmod(filepath.Join(spec.Root.Layers[0], "look"), 0o755|os.ModeSetuid); err != nil {
					t.Fatal(err)
				}
				spec.Root.User, spec.NewPrivileges = &isolate.User{UID: 1000, GID: 1000}, c.requested
				return spec
			}
			parent, task := setuid("sleep"), setuid("cat /proc/self/status")
			b.start(parent)
			debug := b.debug(parent, "")
			debug.Command = task.Command
			for _, spec := range []isolate.Spec{task, debug} {
				_, out := b.run(spec)
				got := status(out)
				if strings.Contains(out, "Uid:\t1000\t0\t") != c.requested || got["Seccomp"] != "2" ||
					got["CapBnd"] != "00000000a00405fb" || got["CapInh"] != "0000000000000000" {
					t.Errorf("debug container: %t: wrong privileges:\n%s", spec.Debug, out)
				}
			}
		})
	}
}
