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

	Compress bool `json:"compress,omitempty"` // the target accepts packedFrame
	Resume   bool `json:"resume,omitempty"`   // the target has the journal of an interrupted pass
}

// Origin identifies the data of a Source. Only the callers interpret it.
type Origin struct {
	Volumes    []string `json:"volumes"`
	Lineages   []string `json:"lineages"`
	Generation uint64   `json:"generation"`

	Generations []uint64 `json:"generations,omitempty"` // of each volume, if they belong to several instances
}

type offer struct {
	Origin
	Compare bool    `json:"compare,omitempty"` // the source needs the index of the copy
	Usage   []int64 `json:"usage,omitempty"`   // bytes in each tree, if Compare is set
	Resume  bool    `json:"resume,omitempty"`  // the source wants the keys of the blocks in that journal
}

// commit states that the preceding rounds lead to a consistent state.
type commit struct {
	Digests []uint64      `json:"digests"` // see metadataDigest
	Growth  []int64       `json:"growth"`  // the most bytes by which each tree grows during the pass
	Frozen  time.Duration `json:"frozen"`

	Contents []uint64 `json:"contents,omitempty"` // see record.digest; a journal on disk may lack it
}

// FrozenWork measures what a freeze covers, in bytes.
type FrozenWork struct {
	Total     int64 // the files that were read or cloned, and a page for each entry
	NotCloned int64 // the large files that were read
}

// Source sends one pass of a standby copy to a Target.
type Source struct {
	Origin  Origin
	Roots   []*os.File
	Index   *Index
	Scratch Scratch
	// Clones has a directory on the file system of each tree, for clones of its files. It may be nil.
	Clones []Scratch
	// EmptyTarget is set if the target's replicas are known to be empty, so that their index needs no allowance.
	EmptyTarget bool

	in        *frameReader
	out       *frameWriter
	encoder   *encoder // writes to out
	spools    []*scratchFile
	cloners   []cloner
	work      FrozenWork
	commit    commit
	growth    []int64
	stableAge time.Duration // [stableAge]
}

// Serve sends a pass, and waits until the target closes the connection. sendRounds must send rounds until one has
// captured a consistent state. If it fails, the target discards them.
func (s *Source) Serve(ctx context.Context, c io.ReadWriter, sendRounds func() (frozen time.Duration, _ error)) error {
	s.in, s.out = newFrameReader(c), newFrameWriter(c)
	n := len(s.Roots)
	s.commit = commit{Digests: make([]uint64, n), Growth: make([]int64, n), Contents: make([]uint64, n)}
	s.growth, s.work = make([]int64, n), FrozenWork{}
	if s.stableAge == 0 {
		s.stableAge = stableAge
	}
	defer s.discardSpools()
	var r request
	err := s.in.readJSON(requestFrame, &r)
	if s.encoder = (&encoder{out: s.out, compress: r.Compress}); err == nil {
		err = s.loadIndex(ctx, r)
	}
	if err == nil && r.Resume {
		s.encoder.received, err = readKeys(s.in)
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
func (s *Source) loadIndex(ctx context.Context, r request) error {
	if s.Index.rewind(r.Has, len(s.Roots), s.Scratch) {
		return s.out.sendJSON(offerFrame, offer{Origin: s.Origin, Resume: r.Resume})
	}
	s.Index.Clear()
	*s.Index = Index{trees: make([]layers, len(s.Roots)), versions: map[string][]int{}}
	usage, budget := make([]int64, len(s.Roots)), int64(indexSlack)
	for n, root := range s.Roots {
		add := func(found *tree.WalkEntry) error {
			usage[n] += min(found.Allocated, found.Size)
			budget += 2 * costOf(&found.Entry)
			return nil
		}
		var shortcut tree.Shortcut // omits the cost of extended attributes
		if s.EmptyTarget {
			shortcut = func(found *tree.WalkEntry) (bool, error) { return true, add(found) }
		}
		if err := tree.WalkWithShortcut(ctx, root, shortcut, add); err != nil {
			return err
		}
		budget += hashAllowance(usage[n])
	}
	if err := s.out.sendJSON(offerFrame, offer{s.Origin, true, usage, r.Resume}); err != nil {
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
	s.Index.addVersion(r.Has)
	return nil
}

// SendRound sends the changes since the last round, and returns their size. The trees may be changing. If idle is true,
// timestamps prove that they have not, so the round has captured a consistent state.
func (s *Source) SendRound(ctx context.Context) (bytes int64, idle bool, err error) {
	before := s.encoder.size
	idle = true
	for n := range s.Roots {
		r := &round{number: n, out: s.encoder, stableAge: s.stableAge}
		if err := s.walkTree(ctx, r); err != nil {
			return 0, false, err
		}
		idle = idle && !r.changed && !r.unstable
	}
	return s.encoder.size - before, idle, nil
}

// SpoolRound is like SendRound for trees that are frozen. It does not wait for the network, and it clones large files
// instead of reading them, where that is possible. SendSpool must follow.
func (s *Source) SpoolRound(ctx context.Context) error {
	s.cloners, s.work = make([]cloner, len(s.Roots)), FrozenWork{}
	for n, place := range s.Clones {
		s.cloners[n].Scratch = place
	}
	return s.spoolEach(func(r *round) error {
		r.stableAge, r.cloner = math.MaxInt64, &s.cloners[r.number]
		err := s.walkTree(ctx, r)
		s.work = FrozenWork{s.work.Total + r.work.Total, s.work.NotCloned + r.work.NotCloned}
		return err
	})
}

// FrozenWork returns the work of the last SpoolRound, even if that has failed.
func (s *Source) FrozenWork() FrozenWork { return s.work }

// SendSpool sends the changes that SpoolRound has found, if any, and returns their size. It spools the changes in the
// clones first, so that they do not take up space while it waits for the network.
func (s *Source) SendSpool(ctx context.Context) (bytes int64, err error) {
	defer s.discardSpools()
	if len(s.spools) == 0 {
		return 0, nil
	}
	if err := s.spoolEach(func(r *round) error {
		c := &s.cloners[r.number]
		if len(c.clones) == 0 {
			return nil
		}
		defer c.close()
		return s.runRound(r, func() error { return r.runClones(ctx, c.clones) })
	}); err != nil {
		return 0, err
	}
	for _, spool := range s.spools {
		for in := spool.frames(); in.offset < spool.size(); {
			kind, payload, err := in.read()
			if err == nil {
				err = s.encoder.write(kind, payload)
			}
			if err != nil {
				return 0, err
			}
		}
		bytes += spool.size()
	}
	return bytes, nil
}

// spoolEach adds a spool with a round for each tree.
func (s *Source) spoolEach(run func(*round) error) error {
	spool, err := s.Scratch.create(spoolMemory, func(w *frameWriter) error {
		for n := range s.Roots {
			if err := run(&round{number: n, out: w}); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		s.spools = append(s.spools, spool)
	}
	return err
}

func (s *Source) discardSpools() {
	for _, spool := range s.spools {
		spool.close()
	}
	for n := range s.cloners {
		s.cloners[n].close()
	}
	s.spools = nil
}

func (s *Source) walkTree(ctx context.Context, r *round) error {
	r.recreated, s.commit.Contents[r.number] = map[string]bool{}, emptyContent
	err := s.runRound(r, func() error { return r.run(ctx, s.Roots[r.number]) })
	s.commit.Digests[r.number] = r.digest.sum
	return err
}

// runRound connects a round to the index of its tree while run runs.
func (s *Source) runRound(r *round, run func() error) error {
	n := r.number
	index := &s.Index.trees[n]
	r.old = index.open(false)
	err := index.add(s.Scratch, func(w *frameWriter) error {
		r.layer = w
		return run()
	})
	s.growth[n] += r.growth
	s.commit.Growth[n] = max(s.commit.Growth[n], s.growth[n])
	s.commit.Contents[n] += r.content
	return err
}
