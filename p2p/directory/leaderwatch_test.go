package directory

import (
	"testing"
	"time"
)

// A reader can see the leader's heartbeat expire before UpdateLiveness does. It then waits for a notification, which it
// must get however the leader comes back. Otherwise the node would never open its feed.
func TestReaderThatSawNoLeaderIsNotifiedOfItsReturn(t *testing.T) {
	const timeout = 2 * time.Second
	readers := map[string]func(*Directory, time.Time) bool{
		"HasLiveLeader": (*Directory).HasLiveLeader,
		"FeedState":     func(d *Directory, now time.Time) bool { live, _ := d.FeedState(now); return live },
	}
	recoveries := map[string]func(*Directory, time.Time){
		"a late heartbeat": func(d *Directory, now time.Time) {
			d.RecordHeartbeat("a", timeout, now)
			d.ConfirmLeader("a", now)
		},
		"a pause of this process": func(d *Directory, now time.Time) { d.UpdateLiveness(now) },
	}
	for reader, hasLeader := range readers {
		for cause, restore := range recoveries {
			d, now := New("me", timeout), time.Unix(1e6, 0)
			for _, a := range []*Announcement{recorded("a", now, "a"), led(1, "a", 1, "a")} {
				if _, err := d.Apply(a, now); err != nil {
					t.Fatal(err)
				}
			}
			d.MarkConnected("a", now)
			d.ApplyReports("a", Update{Complete: true}, now)
			d.UpdateLiveness(now)

			now = now.Add(timeout + time.Second)
			if hasLeader(d, now) {
				t.Fatalf("%s reports a leader whose heartbeat has expired", reader)
			}
			changed := d.CoreChanged()
			if restore(d, now); !hasLeader(d, now) {
				t.Fatalf("%s reports no leader after %s", reader, cause)
			}
			select {
			case <-changed:
			default:
				t.Errorf("the result of %s changed after %s without a notification", reader, cause)
			}
		}
	}
}
