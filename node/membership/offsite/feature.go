package offsite

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"muster/node/apitypes"
	"muster/node/feature"
	"muster/node/frameworks/definition"
	"muster/node/problems"
	"muster/node/snapshot"
	"muster/offers/registry"
)

// Config connects a Feature to its node. All fields are required.
type Config struct {
	Terms       *feature.Terms
	Cluster, ID string // the cluster's name and ID
	Snapshot    func(context.Context) ([]byte, error)
	Secret      func(name string) ([]byte, error)
	Recovering  func(*registry.State) bool // reports whether the state was recently restored
	Log         *slog.Logger
}

// Feature stores and executes the schedule. It is safe for concurrent use.
type Feature struct {
	cfg     Config
	table   *feature.Table[apitypes.SnapshotSchedule]
	changed chan struct{}
	saving  chan struct{} // a semaphore, because snapshots of the same second share a name

	mu   sync.Mutex
	last apitypes.SnapshotStatus
}

const (
	scheduleKey = "schedule"
	maxInterval = 365 * 24 * time.Hour
	minRetry    = time.Minute
	maxRetry    = 15 * time.Minute
	saveTimeout = 10 * time.Minute
)

// New returns a Feature. It starts nothing.
func New(cfg Config) *Feature {
	table := feature.NewTable[apitypes.SnapshotSchedule](cfg.Terms, "snapshots")
	return &Feature{cfg: cfg, table: table, changed: make(chan struct{}, 1), saving: make(chan struct{}, 1)}
}

// Routes implements feature.Feature.
func (f *Feature) Routes() []feature.Route {
	get := func(*http.Request) (any, error) { return f.status() }
	return []feature.Route{
		{Pattern: "GET " + apitypes.SnapshotSchedulePath, Handle: feature.JSON(get)},
		{Pattern: "PUT " + apitypes.SnapshotSchedulePath, Handle: feature.JSONBody(f.set), Timeout: time.Minute},
		{Pattern: "DELETE " + apitypes.SnapshotSchedulePath, Handle: feature.JSON(f.remove)},
	}
}

// Gauges implements feature.Feature.
func (*Feature) Gauges(func(string, float64)) {}

// Lead implements feature.Feature.
func (f *Feature) Lead(t *feature.Term) {
	f.record(apitypes.SnapshotStatus{})
	t.Go(f.run)
}

// Observe reports a failed snapshot, and a bucket that keeps deleted ones.
func (f *Feature) Observe(_ context.Context, into *problems.Snapshot) error {
	status, err := f.status()
	into.SnapshotError = status.Error
	into.SnapshotWarning = status.Warning
	return err
}

// SecretName returns the name of the schedule's secret, or "".
func (f *Feature) SecretName() (string, error) {
	s, _, err := f.table.Get(scheduleKey)
	return s.Secret, err
}

func (f *Feature) status() (apitypes.SnapshotStatus, error) {
	s, _, err := f.table.Get(scheduleKey)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.last.SnapshotSchedule != s {
		return apitypes.SnapshotStatus{SnapshotSchedule: s}, err
	}
	return f.last, err
}

func (f *Feature) record(status apitypes.SnapshotStatus) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.last = status
}

func validate(s apitypes.SnapshotSchedule) error {
	switch _, err := snapshot.ParsePublicKey(s.Key); {
	case !strings.HasPrefix(s.To, definition.S3Scheme) || definition.CheckBackupLocation(s.To) != nil:
		return fmt.Errorf("to: got %.100q, but must be s3://BUCKET/PREFIX", s.To)
	case s.Secret == "":
		return errors.New("secret: name the secret with the S3 credentials")
	case err != nil:
		return fmt.Errorf("key: %w", err)
	case s.IntervalSeconds < 1 || s.IntervalSeconds > int(maxInterval.Seconds()):
		return fmt.Errorf("interval_seconds: got %d, but must be between a second and a year", s.IntervalSeconds)
	case s.Keep < 1:
		return fmt.Errorf("keep: got %d, but must be at least 1", s.Keep)
	}
	return nil
}

// set accepts a schedule only after it has saved a snapshot, so that a mistake cannot replace a working one.
func (f *Feature) set(r *http.Request, s apitypes.SnapshotSchedule) (any, error) {
	status, err := apitypes.SnapshotStatus{SnapshotSchedule: s}, validate(s)
	if err == nil {
		err = f.withBucket(r.Context(), &status, findLatest, f.save)
	}
	if err != nil {
		return nil, feature.Errorf(http.StatusBadRequest, "%w", err)
	}
	return status, f.update(r.Context(), func(tx *transaction) { tx.Put(scheduleKey, s) })
}

func (f *Feature) remove(r *http.Request) (any, error) {
	return apitypes.SnapshotStatus{}, f.update(r.Context(), func(tx *transaction) { tx.Delete(scheduleKey) })
}

type transaction = feature.Tx[apitypes.SnapshotSchedule]

func (f *Feature) update(ctx context.Context, edit func(*transaction)) error {
	if err := f.table.Update(ctx, func(tx *transaction) error { edit(tx); return nil }); err != nil {
		return err
	}
	select {
	case f.changed <- struct{}{}:
	default:
	}
	return nil
}

// run saves a snapshot whenever one is due, and after each change, so that the latest one contains the schedule.
func (f *Feature) run(ctx context.Context) {
	for due, retry := false, minRetry; ; {
		var next <-chan time.Time
		if status, err := f.status(); err == nil && status.To != "" { // Observe reports the error
			steps := []step{findLatest}
			if due {
				steps = []step{f.save, f.prune}
			}
			err := f.withBucket(ctx, &status, steps...)
			wait := time.Until(status.Saved.Add(status.Interval()))
			switch {
			case ctx.Err() != nil:
				return
			case err != nil:
				f.cfg.Log.Warn("failed to save snapshot; will retry", "to", status.To, "err", err)
				if status.Error = err.Error(); wait <= 0 { // a failure of retention needs no further snapshot
					wait, retry = min(retry, status.Interval()), min(2*retry, maxRetry)
				}
			default:
				status.Error, retry = "", minRetry
			}
			f.record(status)
			next = time.After(wait)
		}
		select {
		case <-ctx.Done():
			return
		case <-f.changed:
		case <-next:
		}
		due = true
	}
}
