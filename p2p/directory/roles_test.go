package directory

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"muster/p2p/identity"
)

func TestNodesAreSelectedByRoleWithoutAScan(t *testing.T) {
	r, now := rand.New(rand.NewPCG(1, 0)), time.Unix(1e6, 0)
	d, roles := New("self", time.Second), []string{"", "voter", "worker"}
	for step := range 2000 {
		now = now.Add(time.Second)
		p := identity.PeerID(fmt.Sprint(r.IntN(50)))
		a := recorded(p, now, string(p))
		a.Record.Labels = map[string]string{RoleLabel: roles[r.IntN(len(roles))]}
		if r.IntN(4) == 0 {
			d.deleteEntry(p)
		} else if _, err := d.Apply(a, now); err != nil {
			t.Fatal(err)
		}

		var got, want []identity.PeerID
		for p, e := range d.entries {
			if e.record.Record.Labels[RoleLabel] != "worker" {
				want = append(want, p)
			}
		}
		slices.Sort(want)
		calls := 0
		for _, n := range d.SharedNodesWithRole(func(role string) bool {
			calls++
			return role != "worker"
		}) {
			got = append(got, n.Peer)
		}
		if !slices.Equal(got, want) || calls > len(roles) {
			t.Fatalf("step %d: got %v after %d calls, want %v after one call per role", step, got, calls, want)
		}
	}
}
