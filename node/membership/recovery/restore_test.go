package recovery

import (
	"errors"
	"log/slog"
	"os"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/consensus"
	"muster/node"
	"muster/node/config"
	"muster/node/membership"
	"muster/node/users"
	"muster/offers/registry"
	"muster/p2p/identity"
)

// released returns a snapshot that `muster snapshot save` wrote in release d70ddfb, for a one-node cluster named "far".
func released(t *testing.T) *registry.State {
	t.Helper()
	f, err := os.Open("testdata/d70ddfb.snapshot")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	s, err := consensus.Load(f)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestRestoreFirstReleaseSnapshotOnNewMachine(t *testing.T) {
	cfg, err := config.Config{Dir: t.TempDir(), Name: "new"}.WithDefaults()
	if err != nil {
		t.Fatal(err)
	}
	saved := released(t)
	id, least := saved.Cluster().GetClusterId(), clockEpoch(time.Now())-15 // the first epoch of this hour
	restored, err := Restore(t.Context(), cfg, saved)
	if err != nil || restored.New != "new" || restored.Epoch < least {
		t.Fatalf("Restore() = %+v, %v; want a new node named \"new\" and an epoch of at least %d", restored, err, least)
	}
	c, err := node.Membership(cfg)
	if err != nil || c.Cluster != id || c.Name != "new" || !registry.MayVote(c.Role) {
		t.Errorf("the restored membership is %+v (error %v), want a voter-eligible node \"new\" in the same cluster",
			c, err)
	}
	k, err := ReadStoredState(cfg)
	if err != nil || k.Cluster != "far" || len(k.Voters) != 1 || k.Voters[0] != "new" || len(k.state.Members()) != 2 || len(k.state.Weights()) != 1 {
		t.Errorf("the restored state is %+v (error %v), want cluster \"far\" with two members, one weight and "+
			"\"new\" as the only voter", k, err)
	}
	// A second machine that restores the same snapshot later gets a later epoch.
	if later := clockEpoch(time.Now().Add(time.Hour)); later <= restored.Epoch {
		t.Errorf("the restored epoch is %d and a restore an hour later would use %d, want the later one to be higher",
			restored.Epoch, later)
	}
}

// TestRestoreOnSurvivingWorker restores on a worker that joined after the snapshot, which then gains the right to vote.
func TestRestoreOnSurvivingWorker(t *testing.T) {
	cfg, err := config.Config{Dir: t.TempDir(), Name: "worker"}.WithDefaults()
	if err != nil {
		t.Fatal(err)
	}
	saved := released(t)
	p, err := identity.Prepare(cfg.IdentityDir())
	if err != nil {
		t.Fatal(err)
	}
	m, err := issueMembership(saved, p, "worker")
	if err == nil {
		m.Certificate, err = membership.IssuingCA(saved).IssueCertificate(p, "worker", registry.RoleWorker)
	}
	if err == nil {
		err = identity.Install(cfg.IdentityDir(), m)
	}
	if err != nil {
		t.Fatal(err)
	}
	if restored, err := Restore(t.Context(), cfg, saved); err != nil || restored.New != "" {
		t.Fatalf("Restore() = %+v, %v; want it to reuse the existing node", restored, err)
	}
	if c, err := node.Membership(cfg); err != nil || c.Peer != p || !registry.MayVote(c.Role) {
		t.Errorf("the restored membership is %+v (error %v), want the same peer ID and a voter-eligible role", c, err)
	}
	if k, err := ReadStoredState(cfg); err != nil || !registry.MayVote(k.state.Member(string(p)).GetRole()) {
		t.Errorf("the restored state is %+v (error %v), want this node to have a voter-eligible role", k, err)
	}
}

// TestSurvivingMemberTrustsRestoredNode checks that a surviving member accepts a restored node's certificate, at each
// step of a CA rotation and after the rotation.
func TestSurvivingMemberTrustsRestoredNode(t *testing.T) {
	saved := released(t)
	left := t.TempDir() // a member that has been offline since before the rotation
	p, err := identity.Prepare(left)
	if err != nil {
		t.Fatal(err)
	}
	m, err := issueMembership(saved, p, "left")
	if err == nil {
		err = identity.Install(left, m)
	}
	if err != nil {
		t.Fatal(err)
	}
	next, handover, err := membership.IssuingCA(saved).NewSuccessor()
	if err != nil {
		t.Fatal(err)
	}
	number, now := next.Generation(), time.Now()
	rotation := &registry.Rotation{Number: &number, CaCertificate: next.CACertificate, CaKey: next.CAKey, Handover: handover, Began: new(now.UnixNano())}
	begin := &registry.Op{Op: &registry.Op_BeginRotation{BeginRotation: &registry.BeginRotation{Rotation: rotation}}}
	for _, step := range []struct {
		name string
		op   func() (*registry.Op, error)
	}{
		{"introduced", func() (*registry.Op, error) { return begin, nil }},
		{"issuing", func() (*registry.Op, error) {
			return &registry.Op{Op: &registry.Op_IssueAnew{IssueAnew: &registry.IssueAnew{Number: &number, Time: new(now.UnixNano())}}}, nil
		}},
		{"retired", func() (*registry.Op, error) {
			retirement, err := next.Retire()
			return &registry.Op{Op: &registry.Op_RetireAuthority{RetireAuthority: &registry.RetireAuthority{Number: &number, Retirement: retirement, Time: new(now.UnixNano())}}}, err
		}},
	} {
		op, err := step.op()
		if err == nil {
			err = saved.Apply(op)
		}
		if err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		cfg, err := config.Config{Dir: t.TempDir(), Name: "new"}.WithDefaults()
		if err == nil {
			_, err = Restore(t.Context(), cfg, saved.Clone())
		}
		if err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		restored, err := identity.Load(cfg.IdentityDir())
		if err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		old, err := identity.Load(left)
		if err != nil {
			t.Fatal(err)
		}
		// Nodes apply the handover when they connect.
		_, err = old.ApplyRotation(restored.Introduction().Handover, nil)
		if err == nil {
			_, err = old.Verify(restored.Credential())
		}
		if err != nil {
			t.Errorf("%s: %v", step.name, err)
		}
	}
}

func TestOlderStateStaysSecured(t *testing.T) {
	for name, restart := range map[string]func(config.Config, *StoredState) error{
		"recover": func(cfg config.Config, k *StoredState) error { _, err := Recover(cfg, k); return err },
		"restore": func(cfg config.Config, k *StoredState) error {
			_, err := Restore(t.Context(), cfg, k.state)
			return err
		},
	} {
		cfg, err := config.Config{Dir: t.TempDir(), Name: "one"}.WithDefaults()
		if err == nil {
			_, err = node.Init(cfg, "test")
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, secured := range []bool{false, true} {
			if secured {
				users.Open(cfg.UsersFile(), slog.Default()).MarkSecured()
			}
			k, err := ReadStoredState(cfg)
			if err == nil {
				err = restart(cfg, k)
			}
			if err == nil {
				k, err = ReadStoredState(cfg)
			}
			if err != nil {
				t.Fatal(err)
			}
			if k.state.Secured() != secured || (len(k.state.Tokens()) == 0) != secured {
				t.Errorf("%s: secured = %v with %d join tokens, want %v", name, k.state.Secured(), len(k.state.Tokens()), secured)
			}
		}
	}
}

func TestSnapshotOfALaterReleaseIsRejected(t *testing.T) {
	cfg, err := config.Config{Dir: t.TempDir(), Name: "new"}.WithDefaults()
	if err != nil {
		t.Fatal(err)
	}
	encoded, err := proto.Marshal(&registry.Snapshot{NewestKind: new(int32(registry.NewestKind() + 1))})
	if err != nil {
		t.Fatal(err)
	}
	saved, err := registry.Decode(encoded)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Restore(t.Context(), cfg, saved); !errors.Is(err, errLaterSnapshot) {
		t.Errorf("got %v", err)
	}
}
