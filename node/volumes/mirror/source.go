package mirror

import (
	"context"
	"errors"
	"io"
	"math"
	"os"
	"sync"
	"time"

	"muster/node/volumes/tree"
)

// request begins a pass. The target chooses the IDs of passes at random.
type request struct {
	Has  string `json:"has"` // the pass that the copy contains; "" if none
	Pass string `json:"pass"`
}

// Origin identifies the data of a Source. Only the callers interpret it.
type Origin struct {
	Volumes    []string `json:"volumes"`
	Lineages   []string `json:"lineages"`
	Generation uint64   `json:"generation"`
}

type offer struct {
	Origin
	Compare bool    `json:"compare,omitempty"` // the source needs the index of the copy
	Usage   []int64 `json:"usage,omitempty"`   // bytes in each tree, if Compare is set
}

// commit states that the preceding rounds lead to a consistent state.
type commit struct {
	Digests []uint64      `json:"digests"` // see metadataDigest
	Growth  []int64       `json:"growth"`  // the most bytes by which each tree grows during the pass
	Frozen  time.Duration `json:"frozen"`
}

// Source sends one pass of a standby copy to a Target.
type Source struct {
	Origin  Origin
	Roots   []*os.File
	Index   *Index
	Scratch Scratch

	in        *frameReader
	out       *frameWriter
	spool     *scratchFile
	commit    commit
	growth    []int64
	stableAge time.Duration // [stableAge]
}

// Serve sends a pass, and waits until the target closes the connection. sendRounds must send rounds until one has
// captured a consistent state. If it fails, the target discards them.
func (s *Source) Serve(ctx context.Context, c io.ReadWriter, sendRounds func() (frozen time.Duration, _ error)) error {
	s.in, s.out = newFrameReader(c), newFrameWriter(c)
	n := len(s.Roots)
	s.commit, s.growth = commit{Digests: make([]uint64, n), Growth: make([]int64, n)}, make([]int64, n)
	if s.stableAge == 0 {
		s.stableAge = stableAge
	}
	defer func() { s.spool.close() }()
	var r request
	err := s.in.readJSON(requestFrame, &r)
	if err == nil {
		err = s.loadIndex(ctx, r.Has)
	}
	if err == nil {
		s.commit.Frozen, err = sendRounds()
	}
	var draining sync.WaitGroup // the target may still be sending its index
	defer draining.Wait()
	draining.Go(func() { _, _ = io.Copy(io.Discard, c) })
	if err != nil {
		return errors.Join(err, s.out.write(errorFrame, []byte(err.Error())), s.out.out.Flush())
	}
	s.Index.addVersion(r.Pass)
	return s.out.sendJSON(commitFrame, s.commit)
}

// loadIndex sends the offer, and makes the index describe the copy.
func (s *Source) loadIndex(ctx context.Context, pass string) error {
	if s.Index.rewind(pass, len(s.Roots), s.Scratch) {
		return s.out.sendJSON(offerFrame, offer{Origin: s.Origin})
	}
	s.Index.Clear()
	*s.Index = Index{trees: make([]layers, len(s.Roots)), versions: map[string][]int{}}
	usage, budget := make([]int64, len(s.Roots)), int64(indexSlack)
	for n, root := range s.Roots {
		if err := tree.Walk(ctx, root, func(found *tree.WalkEntry) error {
			usage[n] += min(found.Allocated, found.Size)
			budget += 2 * costOf(&found.Entry)
			return nil
		}); err != nil {
			return err
		}
		budget += hashAllowance(usage[n], minBlockSize)
	}
	if err := s.out.sendJSON(offerFrame, offer{s.Origin, true, usage}); err != nil {
		return err
	}
	for n := range s.Roots {
		if err := s.Index.trees[n].add(s.Scratch, func(w *frameWriter) error {
			return s.in.readUntilEnd(func(kind byte, payload []byte) error {
				if s.in.offset > budget {
					return errors.New("the standby copy has far more data than its source: remove it and add it again")
				}
				return w.write(kind, payload)
			})
		}); err != nil {
			return err
		}
	}
	s.Index.addVersion(pass)
	return nil
}

// SendRound sends the changes since the last round, and returns their size. The trees may be changing. If idle is true,
// timestamps prove that they have not, so the round has captured a consistent state.
func (s *Source) SendRound(ctx context.Context) (bytes int64, idle bool, err error) {
	before := s.out.offset
	idle, err = s.runRound(ctx, s.out, s.stableAge)
	return s.out.offset - before, idle, err
}

// SpoolRound is like SendRound, but waits neither for the network nor for writeback. SendSpool must follow.
func (s *Source) SpoolRound(ctx context.Context) (err error) {
	s.spool, err = s.Scratch.create(spoolMemory, func(w *frameWriter) error {
		_, err := s.runRound(ctx, w, math.MaxInt64)
		return err
	})
	return err
}

// SendSpool sends the changes that SpoolRound has found, if any, and returns their size.
func (s *Source) SendSpool() (bytes int64, err error) {
	spool := s.spool
	if s.spool = nil; spool == nil {
		return 0, nil
	}
	defer spool.close()
	for in := spool.frames(); in.offset < spool.size(); {
		kind, payload, err := in.read()
		if err == nil {
			err = s.out.write(kind, payload)
		}
		if err != nil {
			return 0, err
		}
	}
	return spool.size(), nil
}

func (s *Source) runRound(ctx context.Context, out *frameWriter, stableAge time.Duration) (idle bool, err error) {
	idle = true
	for n, root := range s.Roots {
		index := &s.Index.trees[n]
		r := round{number: n, old: index.open(false), out: out, stableAge: stableAge, recreated: map[string]bool{}}
		if err := index.add(s.Scratch, func(w *frameWriter) error {
			r.layer = w
			return r.run(ctx, root)
		}); err != nil {
			return false, err
		}
		s.growth[n] += r.growth
		s.commit.Digests[n], s.commit.Growth[n] = r.digest.sum, max(s.commit.Growth[n], s.growth[n])
		idle = idle && !r.changed && !r.unstable
	}
	return idle, nil
}
