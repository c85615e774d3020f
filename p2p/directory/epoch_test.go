package directory

import (
	"errors"
	"testing"
	"time"
)

func inEpoch(epoch uint64, a *Announcement) *Announcement {
	a.Leadership.Epoch = epoch
	return a
}

// The leader of a new epoch is accepted even if it was not a voter and the old leader is alive. Announcements from an
// earlier epoch are rejected regardless of their term.
func TestNewerEpochOverridesTerm(t *testing.T) {
	now := time.Unix(1000, 0)
	d := New("me", time.Second)
	take := func(a *Announcement, want error) {
		t.Helper()
		if _, err := d.Apply(a, now); !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
	take(led(5, "a", 10, "a", "b", "c"), nil)
	d.MarkConnected("a", now)
	take(inEpoch(1, led(1_000_001, "x", 1, "x")), nil)
	d.MarkConnected("x", now)
	take(led(2_000_000, "a", 11, "a", "b", "c"), ErrStale)
	take(inEpoch(1, led(1_000_002, "y", 1, "x", "y")), ErrTakeover) // the usual rules apply within an epoch
	if l, _ := d.Leadership(); l.Leader != "x" {
		t.Errorf("Leadership() = %+v, want leader \"x\"", l)
	}
	restarted := New("me", time.Second)
	restarted.epoch = 1
	if _, err := restarted.Apply(led(9, "a", 12, "a"), now); !errors.Is(err, ErrStale) {
		t.Errorf("applying an old epoch's announcement after a restart returned %v, want ErrStale", err)
	}
}
