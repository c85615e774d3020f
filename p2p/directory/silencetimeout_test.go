package directory

import (
	"slices"
	"testing"
	"time"

	"muster/p2p/identity"
)

// silentFor returns how long a peer can be unresponsive before its connections are closed.
func silentFor(d *Directory, p identity.PeerID, from time.Time) time.Duration {
	for now := from; ; now = now.Add(100 * time.Millisecond) {
		if silent, _ := d.UpdateLiveness(now); slices.Contains(silent, p) {
			return now.Sub(from)
		}
	}
}

func TestSilenceTimeoutGrowsAfterFalseAlarms(t *testing.T) {
	now := time.Unix(10000, 0)
	d := New("me", 2*time.Second)
	if _, err := d.Apply(recorded("a", now, "a"), now); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ away, want time.Duration }{
		{0, 4 * time.Second}, {time.Second, 6 * time.Second}, {time.Second, 10 * time.Second}, {time.Second, 18 * time.Second},
		{time.Second, 32 * time.Second}, {time.Second, 32 * time.Second}, {2 * silenceResetAfter, 4 * time.Second},
	} {
		for back := now.Add(tc.away); now.Before(back); now = now.Add(100 * time.Millisecond) {
			d.UpdateLiveness(now)
		}
		d.MarkConnected("a", now)
		d.RecordHeartbeat("a", 2*time.Second, now)
		took := silentFor(d, "a", now)
		if took.Round(time.Second) != tc.want {
			t.Errorf("after reconnecting in %v, the peer timed out after %v, want %v", tc.away, took, tc.want)
		}
		now = now.Add(took)
		d.MarkDisconnected("a", now)
	}
}

func TestConnectionsStayOpenWhileManyPeersAreLate(t *testing.T) {
	const alive = 2 * time.Second
	for name, tc := range map[string]struct{ othersEvery, want time.Duration }{
		"the others are punctual": {time.Second, 2 * alive},
		"the others are gone":     {time.Hour, alive + maxSilenceTimeout},
		"the others are slow":     {10 * time.Second, alive + overloadTimeout},
	} {
		d, began := New("me", alive), time.Unix(10000, 0)
		var peers []identity.PeerID
		for i := range 20 {
			peers = append(peers, identity.PeerID(rune('a'+i)))
			d.MarkConnected(peers[i], began)
			d.RecordHeartbeat(peers[i], alive, began)
		}
		var took time.Duration
		for silent := []identity.PeerID(nil); len(silent) == 0 && took < time.Hour; {
			took += 100 * time.Millisecond
			if took%tc.othersEvery == 0 {
				for _, p := range peers[1:] {
					d.RecordHeartbeat(p, alive, began.Add(took))
				}
			}
			silent, _ = d.UpdateLiveness(began.Add(took))
		}
		if took != tc.want {
			t.Errorf("%s: the first connection was closed after %v, want %v", name, took, tc.want)
		}
	}
}
