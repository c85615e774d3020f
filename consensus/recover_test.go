package consensus

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"muster/offers/registry"
)

// Recover is used when a majority of the voters is permanently lost.
func TestRecoverFromSingleNodeLog(t *testing.T) {
	dir := t.TempDir()
	if _, err := Read(dir); !errors.Is(err, ErrNoLog) {
		t.Errorf("reading an empty directory: got %v, want ErrNoLog", err)
	}
	cfg := Config{Node: "a", Dir: dir, Standbys: -1}
	q := open(t, cfg)
	if err := q.Bootstrap(memberOp("a"), memberOp("b")); err != nil {
		t.Fatal(err)
	}
	kept, err := Read(dir)
	if err != nil || kept.Index != 2 || len(kept.Voters) != 1 || kept.State.Member("b") == nil {
		t.Fatalf("Read() = %+v, %v; want index 2, one voter and member b", kept, err)
	}
	op := &registry.Op{Op: &registry.Op_Recovery{Recovery: &registry.Recovery{Epoch: new(uint64), Mandate: []byte("m")}}}
	*op.GetRecovery().Epoch = 1
	if err := kept.State.Apply(op); err != nil {
		t.Fatal(err)
	}
	if err := Recover(cfg, kept.State); err != nil {
		t.Fatal(err)
	}
	again, err := Read(dir)
	if err != nil || again.State.Recovery().GetEpoch() != 1 || again.State.Member("b") == nil {
		t.Fatalf("Read() after recovery = %+v, %v; want epoch 1 and member b", again, err)
	}
	led := make(chan uint64, 1)
	cfg.OnLead = func(ctx context.Context, term uint64, s *registry.State) {
		if s.Recovery().GetEpoch() != 1 || s.Member("b") == nil {
			t.Errorf("the new leader has members %v, want member b and recovery epoch 1", s.Members())
		}
		led <- term
		<-ctx.Done()
	}
	q = open(t, cfg)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- q.Run(ctx) }()
	select {
	case term := <-led:
		if term <= termsApart {
			t.Errorf("the recovered leader is in term %d, want a term above %d", term, termsApart)
		}
	case <-ctx.Done():
		t.Error("no leader was elected")
	}
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

func TestLoadReadsBackupAndRejectsInvalidFiles(t *testing.T) {
	s := registry.NewState()
	if err := s.Apply(memberOp("a")); err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := Save(&b, s); err != nil {
		t.Fatal(err)
	}
	if got, err := Load(bytes.NewReader(b.Bytes())); err != nil || got.Member("a") == nil {
		t.Errorf("%v %v", got, err)
	}
	for what, raw := range map[string][]byte{
		"not a muster backup": []byte("hello"), "damaged": append(b.Bytes()[:b.Len()-1:b.Len()-1], 'x'), "newer": append(bytes.Clone(savedMagic), 9, 0, 0, 0, 0),
	} {
		if _, err := Load(bytes.NewReader(raw)); err == nil || !strings.Contains(err.Error(), what) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// After many recoveries, the cluster's term is far above that of a new node.
func TestNodesJoinAfterManyRecoveries(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.grow(1, 1, 0)
		c.stop("n1")
		kept, err := Read(c.dir("n1"))
		if err != nil {
			t.Fatal(err)
		}
		epoch := uint64(10_000) // each recovery advances the epoch by up to 1000
		op := &registry.Op{Op: &registry.Op_Recovery{Recovery: &registry.Recovery{Epoch: &epoch, Mandate: []byte("m")}}}
		if err := kept.State.Apply(op); err != nil {
			t.Fatal(err)
		}
		if err := Recover(c.config("n1"), kept.State); err != nil {
			t.Fatal(err)
		}
		for _, id := range []string{"n1", "n2", "n3"} {
			c.run(id)
		}
		c.settled(20*time.Second, 3, 0)
	})
}
