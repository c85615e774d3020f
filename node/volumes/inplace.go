package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"muster/node/agent/volume"
	"muster/node/volumes/wire"
)

// Volumes that have no room for a snapshot are archived in place, without a freeze. If consecutive readings yield the
// same archive, including all modification times, then the volumes had that state between the readings.

var errChanging = errors.New("its files are changing")

func (s *Server) backUpInPlace(ctx context.Context, c *call, to *place, noSpace error) (wire.Result, error) {
	var claims []claim
	if to != nil && (sameDisk(to.directory, s.cfg.Dir) ||
		slices.ContainsFunc(c.volumes, func(v volume.Volume) bool { return sameDisk(to.directory, v.Disk) })) {
		claims = append(claims, claim{dir: to.directory}) // so that the archive stops at the disk's reserve
	}
	space, err := s.reserve(ctx, c, claims)
	if err != nil {
		return wire.Result{}, err
	}
	defer space.release()
	p := &snapshot{roots: c.roots, space: space, time: time.Now().UTC()}
	write, err := s.archiveInPlace(ctx, c, c.archiver(ctx, p), noSpace)
	if err != nil {
		return wire.Result{}, err
	}
	return c.storeArchive(ctx, to, p, write)
}

// archiveInPlace returns a function like write that completes the archive only if it is consistent. It first compares
// two local readings, so that a busy volume causes no upload. noSpace tells why there is no snapshot.
func (s *Server) archiveInPlace(ctx context.Context, c *call, write writeFunc, noSpace error) (writeFunc, error) {
	explain := func(err error) error {
		return cmp.Or(context.Cause(ctx), permanent(fmt.Errorf("the volume cannot be read in place (%w), and %w; "+
			"or back it up while it is idle, or give the service a standby copy", err, noSpace)))
	}
	first := xxh3.New()
	if err := write(first); err != nil {
		return nil, explain(err)
	}
	repeat := func(out io.Writer) error {
		var last []byte // withheld until the archive is known to be consistent
		again := xxh3.New()
		if err := write(io.MultiWriter(again, writerFunc(func(data []byte) (int, error) {
			_, err := out.Write(last)
			last = append(last[:0], data...)
			return len(data), err
		}))); err != nil {
			return err
		}
		if again.Sum128() != first.Sum128() {
			return explain(errChanging)
		}
		if err := s.checkCurrent(c); err != nil {
			return err
		}
		_, err := out.Write(last)
		return err
	}
	return repeat, repeat(io.Discard)
}
