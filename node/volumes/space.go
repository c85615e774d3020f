package volumes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"muster/node/agent/diskspace"
	"muster/node/volumes/wire"
)

// claim is the number of bytes that a backup or a restore will write to the disk of a directory. least and most differ
// for an archive, whose compressed size is not known in advance.
type claim struct {
	dir         string
	least, most int64
}

// spaceLedger holds the reservations of the running backups and restores. The zero value is empty.
type spaceLedger struct {
	mu   sync.Mutex
	held []*reservation
}

// reservation is disk space that no other backup or restore counts on.
type reservation struct {
	server   *Server
	disks    map[uint64]claim // by device number
	released chan struct{}
}

func deviceOf(dir string) (uint64, error) {
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		return 0, &os.PathError{Op: "stat", Path: dir, Err: err}
	}
	return uint64(st.Dev), nil
}

// sameDisk reports whether two locations are directories in the same file system.
func sameDisk(a, b string) bool {
	first, firstErr := deviceOf(a)
	second, secondErr := deviceOf(b)
	return firstErr == nil && secondErr == nil && first == second
}

// spareBytes returns how much the disk of a directory can take. It is negative if the disk has less than its reserve,
// which makes the agent kill tasks.
func (s *Server) spareBytes(dir string) (int64, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	return int64(float64(st.Bavail)-s.cfg.Reserve*float64(st.Blocks)) * int64(st.Bsize), nil
}

// freeSpace returns spareBytes after the agent has deleted data up to the given level, if that makes bytes fit.
func (s *Server) freeSpace(dir string, bytes int64, upTo diskspace.Level) (spare int64, err error) {
	missing := func() int64 {
		if spare, err = s.spareBytes(dir); err != nil {
			return 0
		}
		return bytes - spare
	}
	if missing() <= 0 || bytes <= 0 {
		return spare, err
	}
	// The caller needs the space that there is, because a backup can do without a snapshot.
	if _, err := s.cfg.Agent.FreeSpace(diskspace.Request{Dir: dir, Missing: missing, UpTo: upTo}); err != nil {
		s.cfg.Log.Warn("failed to free disk space", "directory", dir, "err", err)
	}
	return spare, err
}

// ensureSpace returns an error unless the disk of a directory can take the given number of bytes, after freeSpace.
func (s *Server) ensureSpace(dir string, bytes int64, upTo diskspace.Level) error {
	spare, err := s.freeSpace(dir, bytes, upTo)
	if err != nil || bytes <= max(spare, 0) {
		return err
	}
	return noSpaceError{permanent(fmt.Errorf("the copy needs %d MiB, but the node's disk has only %d MiB to spare: "+
		"free some space, for example with `muster volume rm --erase`", bytes>>20+1,
		max(spare+s.cfg.Agent.CachedBytes(dir), 0)>>20))}
}

// noSpaceError means that a claim does not fit on its disk.
type noSpaceError struct{ error }

func (e noSpaceError) Unwrap() error { return e.error }

// reserve waits until the claims fit alongside the earlier reservations. It fails if they do not fit on their own. A
// reservation waits only for earlier ones, so none starves or deadlocks. It erases no trash: a snapshot is temporary,
// and the size in a manifest is unverified.
func (s *Server) reserve(ctx context.Context, c *call, claims []claim) (*reservation, error) {
	r := &reservation{server: s, disks: map[uint64]claim{}, released: make(chan struct{})}
	for _, one := range claims {
		device, err := deviceOf(one.dir)
		if err != nil {
			return nil, err
		}
		sum := r.disks[device]
		r.disks[device] = claim{one.dir, one.least + sum.least, one.most + sum.most}
	}
	s.space.mu.Lock()
	earlier := slices.Clone(s.space.held)
	s.space.held = append(s.space.held, r)
	s.space.mu.Unlock()
	c.report(func() wire.Progress { return wire.Progress{Step: "waiting for disk space"} })
	for _, device := range slices.Sorted(maps.Keys(r.disks)) {
		if err := r.awaitSpace(ctx, device, earlier); err != nil {
			r.release()
			return nil, err
		}
	}
	return r, nil
}

// awaitSpace counts the earlier reservations in full, even if they have written a part. That can only cause a delay.
func (r *reservation) awaitSpace(ctx context.Context, device uint64, earlier []*reservation) error {
	own := r.disks[device]
	earlier = slices.DeleteFunc(slices.Clone(earlier), func(o *reservation) bool { return o.disks[device].dir == "" })
	for ; len(earlier) > 0; earlier = earlier[1:] {
		total := own.most
		for _, other := range earlier {
			total += other.disks[device].most
		}
		if spare, err := r.server.freeSpace(own.dir, total, diskspace.Caches); err != nil || total <= spare {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-earlier[0].released:
		}
	}
	return r.server.ensureSpace(own.dir, own.least, diskspace.Sandboxes)
}

func (r *reservation) release() {
	ledger := &r.server.space
	ledger.mu.Lock()
	defer ledger.mu.Unlock()
	ledger.held = slices.DeleteFunc(ledger.held, func(o *reservation) bool { return o == r })
	close(r.released)
}

var errReserveReached = permanent(errors.New("stopped, because the node's free disk space has fallen to disk_reserve"))

// checkReserve fails if writing the given number of bytes would reach the reserve, even without the node's caches.
func (s *Server) checkReserve(dir string, bytes int64) error {
	spare, err := s.freeSpace(dir, bytes+1, diskspace.Caches)
	if err == nil && spare <= bytes {
		return errReserveReached
	}
	return err
}

// guard fails once one of the disks has no space to spare. Tasks can take the space in spite of the reservation. It fails
// before the data is written, because the agent erases trash below the reserve.
func (r *reservation) guard(data []byte) (int, error) {
	for _, disk := range r.disks {
		if err := r.server.checkReserve(disk.dir, int64(len(data))); err != nil {
			return 0, err
		}
	}
	return len(data), nil
}

func (r *reservation) guardReads(in io.Reader) io.Reader {
	return io.TeeReader(in, writerFunc(r.guard))
}

func (r *reservation) guardWrites(out io.Writer) io.Writer {
	return io.MultiWriter(writerFunc(r.guard), out)
}
