package transfer

import (
	"context"
	"encoding/json"
	"net"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/wire"
)

func TestTrackedVolumeFindsItsManualBackups(t *testing.T) {
	for _, v := range []wire.GroupVolume{{Group: "/", Name: "data"}, {Group: "/shop", Name: "compose/my_data @1"}} {
		if got := storage.GroupVolumeID(v.Group, v.Name); got != v.BackupID() {
			t.Errorf("got the ID %q, but backups have %q", got, v.BackupID())
		}
	}
}

// newWorkerWithNode returns a worker whose node responds by operation.
func newWorkerWithNode(responses map[string]wire.Event) *liveWorker {
	w := newStandbyRig().liveWorker
	w.live.Dial = func(context.Context, string) (net.Conn, error) {
		near, far := net.Pipe()
		go func() {
			request := must(wire.NewReader(far).Request())
			_ = wire.NewWriter(far).Send(responses[request.Operation]) // or the call fails
		}()
		return near, nil
	}
	return w
}

func TestCopyInUseIsReportedAsNewerThanItsRecord(t *testing.T) {
	w := newWorkerWithNode(map[string]wire.Event{
		wire.Arrange: {Error: &wire.Error{Message: "a task uses the volume", InUse: true}},
		wire.Check:   {Result: &wire.Result{Generation: 3}},
	})
	for _, action := range []protection.Place{protection.Shelve, protection.Discard} {
		a := protection.Arrangement{Action: action, Copy: placement.Reservation{Agent: "office", Generation: 1}}
		if got, err := w.arrange(t.Context(), a); err != nil || got.Generation != 3 {
			t.Errorf("action %d: got %+v, %v; want the node's generation", action, got, err)
		}

		a.Copy.Generation = 3
		if _, err := w.arrange(t.Context(), a); err == nil {
			t.Errorf("action %d has succeeded on a copy in use", action)
		}
	}
}

func TestKnownDamageIsReportedWithoutReadingTheCopy(t *testing.T) {
	const want = `"data/1" is missing`
	w := newWorkerWithNode(map[string]wire.Event{
		wire.Check:      {Result: &wire.Result{Damaged: true, Damage: want}},
		wire.VerifyCopy: {Error: &wire.Error{Message: "timeout"}},
	})
	if got, err := w.FindDamage(t.Context(), placement.Reservation{Agent: "office"}, nil); err != nil || got != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestCopiesOfDifferentInstantsShareNoArchive(t *testing.T) {
	w := newWorkerWithNode(map[string]wire.Event{wire.Check: {Result: &wire.Result{}}})
	plans := make([]plannedBackup, 2)
	for n := range plans {
		plans[n].lastCopy.Reservation = placement.Reservation{Instance: "copy", Agent: "office"}
		plans[n].lastCopy.AsOf = time.Unix(int64(n), 0)
	}
	err := w.refreshCopies(t.Context(), plans)
	if err == nil || !strings.Contains(err.Error(), "different instants") {
		t.Errorf("got %v, want a rejection", err)
	}
}

func TestDamagedCopyIsNotTransferred(t *testing.T) {
	damaged := wire.Event{Result: &wire.Result{Time: time.Unix(1, 0), Damaged: true, Damage: "a file is missing"}}
	w := newWorkerWithNode(map[string]wire.Event{wire.Check: damaged, wire.Settle: damaged})
	dial := w.live.Dial
	w.live.Dial = func(ctx context.Context, peer string) (net.Conn, error) {
		if peer != "office" {
			t.Errorf("the target %s was contacted", peer)
			return nil, net.ErrClosed
		}
		return dial(ctx, peer)
	}
	reported := false
	w.live.Do = func(context.Context, func(*services.Scheduler, time.Time) error) error {
		reported = true
		return nil
	}

	stored := must(movingScheduler().Storage().MoveByID("m")) // only a catalog gives copies their IDs
	m := storage.Move{From: stored.Current, Secondary: stored.Secondary}
	m.From.Agent = "office"
	m.Secondary.Agent = "shop"
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	err := moveAttempt{Worker: w.Worker, job: &job{}}.useCopy(ctx, m)
	if err != nil || !reported {
		t.Errorf("got %v, want a report to the scheduler", err)
	}
}

func TestListOfCopiesMayExceedAFrame(t *testing.T) {
	all := make([]wire.ShelvedCopy, 5000)
	for n := range all {
		all[n].ID = strings.Repeat("x", 100)
	}
	w := newStandbyRig().liveWorker
	w.live.Dial = func(context.Context, string) (net.Conn, error) {
		near, far := net.Pipe()
		go func() { // if a write fails, so does the call
			out := wire.NewWriter(far)
			if must(wire.NewReader(far).Request()).Arrangement.Streamed {
				_ = json.NewEncoder(out).Encode(all)
			}
			_ = out.Send(wire.Event{Result: &wire.Result{}})
		}()
		return near, nil
	}
	if got, err := w.listCopies(t.Context(), placement.Node{Agent: "office"}); err != nil || len(got.Shelved) != len(all) {
		t.Errorf("got %d copies (%v), want %d", len(got.Shelved), err, len(all))
	}
}
