package volumes

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/backoff"
	"muster/node/volumes/mirror"
)

// indexLifetime is how long a source relies on its index. The next pass then reads all data on both nodes, which
// repairs a copy that has decayed. It also frees the index of a volume that no longer has a copy.
const indexLifetime = 7 * 24 * time.Hour

// cachedIndex is guarded by the lock of its first volume in Server.standby.
type cachedIndex struct {
	mirror.Index
	mounts string // see describeMounts
	expiry *time.Timer
}

// describeMounts returns a text that changes when a volume is replaced or mounted again. Its files may then have lost
// writes without a change to their timestamps.
func describeMounts(c *call) (text string, err error) {
	for n, root := range c.roots {
		var st unix.Statx_t
		const mask = unix.STATX_INO | unix.STATX_MNT_ID | unix.STATX_MNT_ID_UNIQUE
		if err := unix.Statx(int(root.Fd()), "", unix.AT_EMPTY_PATH, mask, &st); err != nil {
			return "", &os.PathError{Op: "statx", Path: root.Name(), Err: err}
		}
		text += fmt.Sprintln(c.volumes[n].Key, st.Dev_major, st.Dev_minor, st.Mnt_id, st.Ino)
	}
	return text, nil
}

func (s *Server) indexFor(key, mounts string) *mirror.Index {
	s.mu.Lock()
	x := s.indexes[key]
	if x == nil {
		x = &cachedIndex{expiry: time.AfterFunc(indexLifetime, func() {
			unlock, _ := s.standby.lock(context.Background(), lockRequest{keys: []string{key}}) // cannot be canceled
			defer unlock()
			s.dropIndex(key)
		})}
		s.indexes[key] = x
	}
	s.mu.Unlock()
	if x.mounts != mounts {
		x.mounts = mounts
		x.Clear()
	}
	return &x.Index
}

func (s *Server) dropIndex(key string) {
	s.mu.Lock()
	x := s.indexes[key]
	delete(s.indexes, key)
	s.mu.Unlock()
	if x != nil {
		x.expiry.Stop()
		x.Clear()
	}
}

// sendPass sends one pass of the volumes that a call has published.
func (s *Server) sendPass(ctx context.Context, c *call, conn io.ReadWriter) error {
	mounts, err := describeMounts(c)
	if err != nil {
		return err
	}
	key, release, err := s.lockIndex(ctx, c)
	if err != nil {
		return err
	}
	defer release()
	h := c.describeHistory()
	source := &mirror.Source{
		Origin: mirror.Origin{Volumes: idsOf(c.Volumes), Lineages: h.Lineages, Generation: max(h.Generation, c.Generation)},
		Roots:  c.roots, Index: s.indexFor(key, mounts),
		Scratch: mirror.Scratch{Dir: s.cfg.Dir, CheckSpace: func(n int64) error { return s.checkHeadroom(s.cfg.Dir, n) }},
	}
	return source.Serve(ctx, conn, func() (time.Duration, error) {
		frozen, err := s.sendRounds(ctx, c, source)
		return frozen, cmp.Or(err, s.checkCurrent(c), context.Cause(ctx))
	})
}

const (
	maxFreezeAttempts = 10
	smallRound        = 32 << 20 // bytes; after a larger round, another one shortens the freeze
)

// sendRounds sends rounds until one has captured all volumes at the same moment.
func (s *Server) sendRounds(ctx context.Context, c *call, source *mirror.Source) (frozen time.Duration, _ error) {
	if c.ForFill || c.Stopped {
		return 0, s.sendUnfrozen(ctx, c, source)
	}
	for range maxFreezeAttempts {
		for previous := int64(math.MaxInt64); ; {
			bytes, idle, err := source.SendRound(ctx)
			if err != nil || idle {
				return frozen, err
			}
			if bytes < smallRound || bytes > previous/2 {
				break
			}
			previous = bytes
		}
		took, err := s.spoolFrozen(ctx, c, source)
		if frozen += took; err != nil && !errors.Is(err, errRestarting) {
			return frozen, err
		}
		bytes, sendErr := source.SendSpool()
		// If nothing was frozen, changes can come from a task that has both started and exited during the round.
		if sendErr != nil || err == nil && (took > 0 || bytes == 0) {
			return frozen, sendErr
		}
		if err != nil && !backoff.Sleep(ctx, time.Second) {
			return frozen, context.Cause(ctx)
		}
	}
	return frozen, errRestarting
}

func (s *Server) spoolFrozen(ctx context.Context, c *call, source *mirror.Source) (time.Duration, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	p := &snapshot{cancel: cancel, file: filepath.Join(s.recordsDir(), rand.Text()+".json")}
	err := s.whileFrozen(ctx, c, p, func() error { return source.SpoolRound(ctx) })
	if len(p.record.Frozen) > 0 { // thawing has failed, so try again
		err = errors.Join(err, s.discard(p))
	}
	return p.frozen, err
}
