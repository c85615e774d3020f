package users

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"muster/isolate/lib/backoff"
	"muster/isolate/lib/durable"
	"muster/offers/acl"
	"muster/offers/registry"
)

// Replica is a node's copy of the users. It is stored in a file, so that it works after a restart without a leader.
type Replica struct {
	file  string
	log   *slog.Logger
	table atomic.Pointer[Table]

	announced     atomic.Pointer[[]byte] // the digest that the leader last announced
	damaged       atomic.Bool            // the file was unreadable, and no table has been fetched since
	secured       atomic.Bool
	securedStored atomic.Bool // the marker file exists
	following     atomic.Bool // Follow has started a goroutine
	syncing       sync.Mutex  // serializes Sync, so that an older table cannot replace a newer one

	whenSecured chan struct{}
	whenLimited chan struct{}
	markLimited sync.Once
	changed     chan struct{}

	mu      sync.Mutex
	watches map[*watch]struct{}
}

// Fetch returns the leader's encoded table.
type Fetch func(context.Context) ([]byte, error)

var emptySum = Digest(Encode(nil))

// Open loads the copy in file, if there is one. If the file is damaged, no token is valid until the next Sync.
func Open(file string, log *slog.Logger) *Replica {
	r := &Replica{file: file, log: log, watches: map[*watch]struct{}{}, whenSecured: make(chan struct{})}
	r.whenLimited = make(chan struct{})
	r.changed = make(chan struct{}, 1)
	r.table.Store(newTable(Encode(nil)))
	r.announced.Store(new([]byte))
	r.loadSecured()
	encoded, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return r
	}
	var t *Table
	if err == nil {
		t, err = Decode(encoded)
	}
	if err != nil {
		log.Error("failed to load users; rejecting API tokens until the leader sends them", "file", file, "err", err)
		r.damaged.Store(true)
		return r
	}
	r.setTable(t)
	return r
}

func (r *Replica) setTable(t *Table) {
	if _, secured := t.Grants[registry.SecuredKey]; secured {
		r.MarkSecured()
	}
	close(r.table.Swap(t).replaced)
	for _, g := range t.Grants {
		if g.Role == acl.Deployer && g.Group != "" {
			r.markLimited.Do(func() { close(r.whenLimited) })
		}
	}
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// Changed returns a channel that signals a new table to a single receiver.
func (r *Replica) Changed() <-chan struct{} { return r.changed }

// WhenDeployerLimited returns a channel that is closed once a deployer is limited to a group.
func (r *Replica) WhenDeployerLimited() <-chan struct{} { return r.whenLimited }

// Table returns the current users.
func (r *Replica) Table() *Table { return r.table.Load() }

// Grant implements acl.Users.
func (r *Replica) Grant(name string) (acl.Grant, bool) { return r.Table().Grant(name) }

// HasUsers implements acl.Users. It is also true while this node knows that there are users but has not received them.
func (r *Replica) HasUsers() bool {
	return r.Secured() || r.Table().HasUsers() ||
		r.Stale() && (r.damaged.Load() || !bytes.Equal(*r.announced.Load(), emptySum))
}

// Stale reports whether the leader has announced different users than this node has.
func (r *Replica) Stale() bool {
	announced := *r.announced.Load()
	return r.damaged.Load() || len(announced) > 0 && !bytes.Equal(announced, r.Table().sum[:])
}

// Follow records the digest that the leader has announced. Without a known leader it is empty, which leaves
// the copy unchanged. While the copy is stale, a goroutine in wg fetches the table, first after delay().
func (r *Replica) Follow(ctx context.Context, wg *sync.WaitGroup, sum []byte, fetch Fetch, delay func() time.Duration) {
	r.announced.Store(&sum)
	if len(sum) == 0 || !r.Stale() || !r.following.CompareAndSwap(false, true) {
		return
	}
	wg.Go(func() {
		retries := backoff.Backoff{Min: 200 * time.Millisecond, Max: 5 * time.Second}
		for wait, warned := delay(), false; ; wait = retries.Next() {
			if !backoff.Sleep(ctx, wait) {
				return
			}
			if err := r.Sync(ctx, fetch); err != nil && !warned && ctx.Err() == nil {
				r.log.Warn("failed to update users; retrying", "err", err)
				warned = true
			}
			// Clear the flag before the check, so that an announcement in between starts another goroutine.
			if r.following.Store(false); !r.Stale() || !r.following.CompareAndSwap(false, true) {
				return
			}
		}
	})
}

// Sync replaces the copy with the leader's table. The new table is used even if it cannot be stored.
func (r *Replica) Sync(ctx context.Context, fetch Fetch) error {
	r.syncing.Lock()
	defer r.syncing.Unlock()
	encoded, err := fetch(ctx)
	if err != nil {
		return fmt.Errorf("fetch users: %w", err)
	}
	if bytes.Equal(encoded, r.Table().encoded) && !r.damaged.Load() {
		return nil
	}
	t, err := Decode(encoded)
	if err != nil {
		return err
	}
	r.setTable(t)
	r.damaged.Store(false)
	r.checkWatches()
	if err := durable.WriteFile(r.file, encoded, 0o600); err != nil {
		return fmt.Errorf("store users: %w", err)
	}
	return nil
}

// watch is a request in progress that must end if its user's rights change.
type watch struct {
	user, token string
	grant       acl.Grant
	timer       *time.Timer
}

// revokeDelay lets a short request finish, such as the one that revokes the caller's own token.
const revokeDelay = time.Second

// Watch calls end when a user's role or group changes, or when the token expires or is revoked. token is "" if the user
// authenticated in another way. The returned function stops the watch.
func (r *Replica) Watch(user, token string, end func()) (stop func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w, t := &watch{user: user, token: token, timer: time.AfterFunc(maxTTL, end)}, r.Table()
	w.grant, _ = t.Grant(user)
	if _, expires, err := t.Verify(token, time.Now()); token != "" && err != nil {
		w.timer.Reset(revokeDelay)
	} else if !expires.IsZero() {
		w.timer.Reset(time.Until(expires))
	}
	r.watches[w] = struct{}{}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		w.timer.Stop()
		delete(r.watches, w)
	}
}

func (r *Replica) checkWatches() {
	r.mu.Lock()
	defer r.mu.Unlock()
	t, now := r.Table(), time.Now()
	for w := range r.watches {
		g, _ := t.Grant(w.user)
		if _, _, err := t.Verify(w.token, now); g != w.grant || w.token != "" && err != nil {
			w.timer.Reset(revokeDelay)
			delete(r.watches, w)
		}
	}
}
