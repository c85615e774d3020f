package access

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

func TestAdminOpensAndClosesAPIsFromALaptop_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.NewMachines(t, "first", "second", "shop", "laptop")
	first, second, shop, laptop := all[0], all[1], all[2], all[3]
	created := first.InitCluster()
	first.Start()
	second.Join(first)
	second.Start()
	shop.JoinWithToken(first, created.Token)
	shop.Start()
	e2e.AwaitLeader(t, all[:3])
	ca := filepath.Join(t.TempDir(), "ca.pem")
	e2e.NoError(t, os.WriteFile(ca, []byte(created.CA), 0o644))

	// through runs a command on the laptop that uses a node's API, and returns both of its outputs.
	through := func(m *e2e.Machine, command string) (string, error) {
		cmd := laptop.Node.Command(append(strings.Fields(command), "--api", m.Address+":5050", "--ca", ca)...)
		cmd.Env = append(os.Environ(), "MUSTER_TOKEN="+created.AdminToken)
		var out strings.Builder
		cmd.Stdout, cmd.Stderr = &out, &out
		err := laptop.Do(cmd.Run)
		return out.String(), err
	}
	expect := func(m *e2e.Machine, command, want string) {
		t.Helper()
		if out, err := through(m, command); err != nil || !strings.Contains(out, want) {
			t.Fatalf("%s: got %v, want %q in:\n%s", command, err, want, out)
		}
	}
	awaitAPI := func(m *e2e.Machine, open bool) {
		t.Helper()
		e2e.NoError(t, testbed.Await(t.Context(), fmt.Sprintf("the API of %s to be open: %v", m.Name, open), func() bool {
			_, remoteErr := through(m, "node list")
			_, localErr := m.TryAsRoot("user", "whoami")
			return (remoteErr == nil) == open && localErr == nil
		}))
	}
	awaitAPI(first, true)
	awaitAPI(second, true)
	awaitAPI(shop, false)

	expect(second, "node settings set open --node shop api=0.0.0.0:5050", "complete")
	awaitAPI(shop, true)

	// The laptop closes the API that it uses.
	expect(shop, "node settings rm open", "does not wait")
	expect(first, "rollout status settings --wait", "complete")
	awaitAPI(shop, false)

	shop.StopDaemon()
	shop.StartDaemon("--api", "127.0.0.1:5050")
	e2e.AwaitLeader(t, all[:3])
	expect(first, "node settings set open --node shop api=0.0.0.0:5050", "set or locked on the node: api")

	expect(first, "node demote second", "second")
	awaitAPI(second, false)

	expect(first, "node settings set closed --node first api=127.0.0.1:5050", "locked out")
	awaitAPI(first, false)
}
