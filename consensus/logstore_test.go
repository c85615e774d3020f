package consensus

import (
	"context"
	"errors"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

func TestDroppingAppliedEntriesMarksTheLogAsDamaged(t *testing.T) {
	for name, test := range map[string]struct {
		first, last uint64
		want        error
	}{
		"compaction":          {1, 2, nil},
		"a snapshot":          {1, 5, nil},
		"uncommitted entries": {4, 5, nil},
		"an applied entry":    {3, 5, ErrDamaged},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := openStore(t.TempDir(), hclog.NewNullLogger())
			if err != nil {
				t.Fatal(err)
			}
			defer s.close()
			for index := range uint64(5) {
				if err := s.log.StoreLog(&raft.Log{Index: index + 1, Term: 1}); err != nil {
					t.Fatal(err)
				}
			}
			s.log.applied = func() uint64 { return 3 }

			if err := s.log.DeleteRange(test.first, test.last); !errors.Is(err, test.want) {
				t.Errorf("got the error %v, want %v", err, test.want)
			}
			if stops := len(s.log.broken) > 0; stops != (test.want != nil) {
				t.Errorf("Raft is stopped: %v", stops)
			}
			if err := s.log.SetUint64([]byte(currentTermKey), 2); err != nil {
				t.Errorf("storing a term has returned %v, on which Raft panics", err)
			}
		})
	}
}

// Raft compacts the log concurrently with the installation of a snapshot, which empties the log.
func TestCompactingAnEmptiedLogIsNoConflict(t *testing.T) {
	s, err := openStore(t.TempDir(), hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	if err := s.log.StoreLogs([]*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}}); err != nil {
		t.Fatal(err)
	}
	s.log.applied = func() uint64 { return 9 }
	if err := s.log.DeleteRange(1, 2); err != nil {
		t.Fatal(err)
	}

	if err := s.log.DeleteRange(1, 1); err != nil {
		t.Errorf("got the error %v, want none", err)
	}
}

// A node whose disk is full when it starts cannot create its directory.
func TestWaitUntilWritableEndsIfTheDirectoryIsMissing(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // allows one probe
	if err := waitUntilWritable(ctx, filepath.Join(t.TempDir(), "quorum")); err != nil {
		t.Errorf("got %v, want nil, because the disk has space", err)
	}
}
