package p2p_test

import (
	"context"
	"os"
	"sync"
	"testing"
	"time"

	"muster/p2p"
	"muster/p2p/identity"
)

func copyDisk(t *testing.T, from string) string {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// bootElsewhere runs a mesh from dir on a machine outside the fleet, and gives it time to connect.
func (f fleet) bootElsewhere(t *testing.T, dir string, mayLead bool) (m *p2p.Mesh, stop func()) {
	m, err := p2p.New(p2p.Config{
		Dir: dir, Listen: []string{addressOf(9).String() + ":5055"}, Transport: f.machine(9).Transport,
		NoQUIC: true, NoMDNS: true, MayLead: func(string) bool { return mayLead },
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := m.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	elapse(10 * time.Second)
	return m, stop
}

func (f fleet) restartVoters() {
	for i := range voters {
		f.Stop(i)
	}
	elapse(time.Second)
	for i := range voters {
		f.Start(i)
	}
	f.Lead(0, 2, 0, 1, 2)
}

func (f fleet) expectAdmitted(t *testing.T, m *p2p.Mesh, want bool) {
	t.Helper()
	elapse(30 * time.Second)
	for i := range voters {
		if via := m.ConnectionType(f.Mesh(i).ID()); (via != "") != want || m.IsClone() == want {
			t.Fatalf("connected to voter %d via %q, IsClone = %t; want admitted = %t", i, via, m.IsClone(), want)
		}
	}
}

func (f fleet) acceptOnlyClone(t *testing.T, of identity.PeerID) {
	t.Helper()
	clones := f.Mesh(1).Clones()
	if len(clones) != 1 || f.Mesh(1).AcceptClone(of, "other") == nil {
		t.Fatalf("got the clones %v, want one, which only its own ID selects", clones)
	}
	if err := f.Mesh(1).AcceptClone(of, clones[0].ID); err != nil {
		t.Fatal(err)
	}
}

func TestKnownCloneIsRejectedWhenItBootsFirst(t *testing.T) {
	inFleet(t, 4, nil, func(t *testing.T, f fleet) {
		dir := copyDisk(t, f.Dir(3))
		_, stop := f.bootElsewhere(t, dir, true)
		stop()
		f.Stop(3)
		f.restartVoters()
		clone, stop := f.bootElsewhere(t, dir, true)
		f.expectAdmitted(t, clone, false)
		f.expectAdmitted(t, f.Start(3), true)
		stop()
		if elapse(2 * time.Minute); len(f.Mesh(0).Clones()) > 0 {
			t.Error("a clone that was turned off is still listed")
		}
	})
}

func TestOriginalThatLostToItsCloneCanBeAccepted_Long(t *testing.T) {
	for _, cloneKeepsRunning := range []bool{true, false} {
		inFleet(t, 4, nil, func(t *testing.T, f fleet) {
			f.Stop(3)
			dir := copyDisk(t, f.Dir(3))
			clone, stop := f.bootElsewhere(t, dir, true)
			f.expectAdmitted(t, clone, true) // so far, this is a disk that was moved
			f.expectAdmitted(t, f.Start(3), false)
			if !cloneKeepsRunning {
				stop()
			}
			f.acceptOnlyClone(t, clone.ID())
			f.expectAdmitted(t, f.Mesh(3), true)
			if cloneKeepsRunning {
				f.expectAdmitted(t, clone, false)
			}

			stop()
			f.Stop(3)
			f.restartVoters()
			clone, _ = f.bootElsewhere(t, dir, true)
			f.expectAdmitted(t, clone, false)
			f.expectAdmitted(t, f.Start(3), true)
		})
	}
}

func TestNodeThatMayNotVoteCannotRejectAMachinePermanently(t *testing.T) {
	inFleet(t, 4, nil, func(t *testing.T, f fleet) {
		clone, _ := f.bootElsewhere(t, copyDisk(t, f.Dir(3)), false)
		if known, _ := clone.KnownClone(); known || !clone.IsClone() {
			t.Errorf("KnownClone = %t and IsClone = %t, want only the latter", known, clone.IsClone())
		}
	})
}
