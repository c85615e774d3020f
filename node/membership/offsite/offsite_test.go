package offsite

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"muster/node/apitypes"
	"muster/node/feature/featuretest"
	"muster/node/snapshot"
	"muster/node/volumes/s3/s3test"
	"muster/offers/registry"
)

func TestScheduleNeedsAWorkingStoreAndPrunesOnlyItsOwnSnapshots(t *testing.T) {
	expect := func(err error, want string) {
		t.Helper()
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Fatalf("got error %v, want %s", err, want)
		}
	}
	store, ctx := s3test.Start(t), t.Context()
	credentials, recovering := []byte(store.Credentials), true
	f := New(Config{
		Terms: featuretest.Leading(t, featuretest.NewLog()), Cluster: "shop", ID: "own",
		Snapshot:   func(context.Context) ([]byte, error) { return []byte("state"), nil },
		Secret:     func(string) ([]byte, error) { return credentials, nil },
		Recovering: func(*registry.State) bool { return recovering },
	})
	key, err := snapshot.NewKey(t.TempDir() + "/key")
	expect(err, "<nil>")
	s := apitypes.SnapshotSchedule{To: "s3://bucket/p", Secret: "s3", Key: key, IntervalSeconds: 60, Keep: 1}
	store.Damaging.Store(true)
	_, err = f.set(httptest.NewRequest("PUT", "/", nil), s)
	expect(err, "damaged")
	if status, err := f.status(); err != nil || status.To != "" || len(store.Objects()) > 0 {
		t.Fatalf("got %+v and %v, want neither a schedule nor a snapshot", status, err)
	}
	store.Damaging.Store(false)

	const foreign = "p/shop-leader-other-20000101T000000Z.snapshot"
	plant := func(ctx context.Context, b *bucket) error {
		return errors.Join(b.Put(ctx, foreign, strings.NewReader("x"), 1),
			b.Put(ctx, b.prefix+b.files.Name(time.Unix(0, 0)), strings.NewReader("x"), 1))
	}
	saved, found := apitypes.SnapshotStatus{SnapshotSchedule: s}, apitypes.SnapshotStatus{SnapshotSchedule: s}
	if expect(f.withBucket(ctx, &saved, plant, f.save, f.prune), "<nil>"); len(store.Objects()) != 3 {
		t.Errorf("got %d objects during a recovery, want 3", len(store.Objects()))
	}
	recovering = false
	store.EnableVersioning()
	expect(errors.Join(f.withBucket(ctx, &saved, f.prune), f.withBucket(ctx, &found, findLatest)), "<nil>")
	if len(store.Objects()) != 2 || found.Location != saved.Location {
		t.Errorf("got %d objects and the latest snapshot %s, want 2 and %s", len(store.Objects()), found.Location, saved.Location)
	}
	if !strings.Contains(saved.Warning, "NoncurrentVersionExpiration") {
		t.Errorf("got the warning %q for a versioned bucket", saved.Warning)
	}
	for location, want := range map[string]string{
		saved.Location: "<nil>", s.To: "several clusters", "s3://bucket/" + foreign: "not encrypted", "s3://bucket": "no snapshot",
	} {
		_, _, err := Fetch(ctx, location, credentials)
		expect(err, want)
	}
}
