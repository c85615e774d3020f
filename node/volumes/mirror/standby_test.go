package mirror

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
	"muster/node/volumes/tree"
)

var errInjected = errors.New("injected failure")

func unlimited(int64) error { return nil }

func admitAll(*tree.Entry) error { return nil }

// memoryDir returns a directory in which syncing is fast.
func memoryDir(t testing.TB) string {
	dir := t.TempDir()
	isolatetest.SmallDisk(t, dir, "size=64m")
	return dir
}

// standby is a source and its copy.
type standby struct {
	t        testing.TB
	source   Source
	replicas []*Replica
	passes   int
	has      string

	cutAfter    int64  // bytes after which the connection breaks; 0 for never
	interrupted []byte // the journal that such a pass has left

	idle, compared bool // of the last pass
	traffic        int64
}

func newStandby(t testing.TB, from, to string) *standby {
	return &standby{
		t:        t,
		source:   Source{Roots: []*os.File{openDir(t, from)}, Index: &Index{}, Scratch: Scratch{t.TempDir(), unlimited}},
		replicas: []*Replica{{Root: openDir(t, to), Admit: admitAll, CheckSpace: unlimited}},
	}
}

type duplex struct {
	io.Reader
	io.Writer
}

// record returns the journal of a pass, and calls between after its first round.
func (s *standby) record(between func()) ([]byte, error) {
	near, far := net.Pipe()
	ctx := s.t.Context()
	var sending sync.WaitGroup
	defer sending.Wait()
	defer near.Close()
	sending.Go(func() {
		_ = s.source.Serve(ctx, far, func() (_ time.Duration, err error) { // the target gets the error
			if _, s.idle, err = s.source.SendRound(ctx); err == nil {
				between()
				err = s.source.SpoolRound(ctx)
			}
			if err == nil {
				_, err = s.source.SendSpool(ctx)
			}
			return 0, err
		})
	})
	s.passes++
	target := Target{Replicas: s.replicas}
	var journal bytes.Buffer
	conn := duplex{near, near}
	if s.cutAfter > 0 {
		conn.Reader = io.LimitReader(near, s.cutAfter)
	}
	if s.interrupted != nil {
		target.Interrupted = bytes.NewReader(s.interrupted)
	}
	_, err := target.Connect(conn, s.has, fmt.Sprint(s.passes))
	if err == nil {
		_, err = target.Record(ctx, &journal, 0)
	}
	if err == nil {
		s.interrupted = nil
	} else if check(s.t, target.SaveReceived()); journal.Len() > 0 {
		s.interrupted = journal.Bytes()
	}
	s.compared, s.traffic = target.offer.Compare, target.in.offset+target.out.offset
	return journal.Bytes(), err
}

func (s *standby) apply(journal []byte, offset int64, checkpoint func(int64) error) error {
	if s.has = fmt.Sprint(s.passes); len(journal) == 0 {
		return nil
	}
	j, err := OpenJournal(bytes.NewReader(journal), new(int))
	if err != nil {
		return err
	}
	return j.Apply(s.t.Context(), s.replicas, offset, checkpoint)
}

func (s *standby) pass() []byte {
	s.t.Helper()
	journal, err := s.record(func() {})
	check(s.t, errors.Join(err, s.apply(journal, 0, unlimited)))
	return journal
}

// expectEqual also checks the copy against the digests of the last pass.
func (s *standby) expectEqual(from, to string) {
	s.t.Helper()
	if diff := cmp.Diff(describe(s.t, from), describe(s.t, to)); diff != "" {
		s.t.Fatalf("the copy differs (-source +copy):\n%s", diff)
	}
	r := s.replicas[0]
	if check(s.t, r.Verify(s.t.Context(), r.Root)); r.Content == 0 {
		s.t.Fatal("the copy has no digest of its content")
	}
}

func TestJournalOfRandomChangesSurvivesInterruptionAtEveryStep(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			from, to, outside := memoryDir(t), memoryDir(t), t.TempDir()
			var clones []Scratch
			if seed%2 == 1 {
				disk := isolatetest.CloningDisk(t, "300M")
				from, clones = disk+"/volume", []Scratch{{disk, unlimited}}
				check(t, os.Mkdir(from, 0o755))
			}
			untouched, random := describe(t, outside), rand.New(rand.NewPCG(seed, 2))
			root, err := os.OpenRoot(from)
			check(t, err)
			defer root.Close()
			change := func() {
				for range random.IntN(16) {
					mutate(random, root, outside)
				}
			}
			s := newStandby(t, from, to)
			s.source.Clones = clones
			for range 20 {
				for s.has != "" && random.IntN(3) == 0 {
					change()
					s.cutAfter = 1 + random.Int64N(1500)
					_, _ = s.record(change) // fails unless there are few changes
					s.cutAfter = 0
				}
				restarted := random.IntN(6) == 0
				if change(); restarted {
					s.source.Index.Clear()
				}
				journal, err := s.record(change)
				if check(t, err); s.compared != (restarted || s.has == "") {
					t.Fatalf("compared=%v, but restarted=%v", s.compared, restarted)
				}
				if work := s.source.FrozenWork(); clones != nil && work.NotCloned > 0 {
					t.Fatalf("got %+v, want only clones", work)
				}
				if random.IntN(5) == 0 {
					s.interrupted = journal
					continue // the target has crashed before the commit
				}
				var offset, steps, limit int64
				step := func(int64) error {
					if steps++; steps > limit {
						return errInjected
					}
					return nil
				}
				s.replicas[0].CheckSpace = step
				for err = errInjected; errors.Is(err, errInjected); steps, limit = 0, limit+1 {
					err = s.apply(journal, offset, func(next int64) error {
						if step(0) == nil {
							offset, limit = next, -1
						}
						return errInjected
					})
				}
				check(t, err)
				s.expectEqual(from, to)
			}
			if diff := cmp.Diff(untouched, describe(t, outside)); diff != "" {
				t.Errorf("a symbolic link was followed:\n%s", diff)
			}
		})
	}
}

func TestIdlePassWritesNothingAndMissesNoMappedWrite(t *testing.T) {
	from, _ := isolatetest.PowerCutDisk(t) // ext4
	to := memoryDir(t)
	for _, name := range []string{"a/b", "a.b", "a b/c", "-", "a0"} { // byte order differs from the order of a walk
		check(t, os.MkdirAll(filepath.Join(from, name), 0o755))
	}
	f, err := os.Create(filepath.Join(from, "db"))
	check(t, errors.Join(err, f.Truncate(chunkSize), os.Link(f.Name(), f.Name()+"2")))
	defer f.Close()
	mapped, err := unix.Mmap(int(f.Fd()), 0, chunkSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	check(t, err)
	defer unix.Munmap(mapped)
	copy(mapped, bytes.Repeat([]byte{1}, chunkSize))
	s := newStandby(t, from, to)
	s.source.stableAge = -time.Hour
	s.pass()
	if journal := s.pass(); !s.idle || len(journal) > 0 || s.traffic > 300 || len(s.source.Index.trees[0]) != 1 {
		t.Errorf("idle=%v, with %d bytes of traffic and %d of journal", s.idle, s.traffic, len(journal))
	}
	s.expectEqual(from, to)
	waitForClockTick(t)
	mapped[5] = 2
	if s.pass(); s.idle || s.traffic > blockSize+600 {
		t.Errorf("idle=%v, with %d bytes of traffic for one block", s.idle, s.traffic)
	}
	s.expectEqual(from, to)
}

func TestDamagedOrUnwritableIndexCostsOnlyAComparison(t *testing.T) {
	from := memoryDir(t)
	for n := range 300 {
		check(t, os.WriteFile(fmt.Sprintf("%s/%0200d", from, n), []byte("x"), 0o600))
	}
	s := newStandby(t, from, memoryDir(t))
	s.pass()
	_, err := s.source.Index.trees[0][1].file.WriteAt([]byte("damage"), 5000)
	check(t, err)
	s.source.Scratch.CheckSpace = func(int64) error { return errInjected }
	for _, compared := range []bool{true, false} {
		if journal := s.pass(); s.compared != compared || len(journal) > 0 {
			t.Errorf("compared=%v with %d bytes of changes, want %v and none", s.compared, len(journal), compared)
		}
	}
}

func sampleJournal(t testing.TB) []byte {
	from := t.TempDir()
	check(t, errors.Join(os.Mkdir(from+"/d", 0o755), os.WriteFile(from+"/d/f", []byte("data"), 0o600),
		os.Link(from+"/d/f", from+"/l"), os.Symlink("..", from+"/s")))
	var changeErr error
	journal, err := newStandby(t, from, t.TempDir()).record(func() {
		changeErr = errors.Join(os.Remove(from+"/l"), os.WriteFile(from+"/d/f", make([]byte, 4), 0o600))
	})
	check(t, errors.Join(err, changeErr))
	return journal
}

func TestDamagedJournalOrCopyIsDetected(t *testing.T) {
	journal, to := sampleJournal(t), memoryDir(t)
	s := newStandby(t, to, to)
	for n := 1; n < len(journal); n += 3 {
		flipped := bytes.Clone(journal)
		flipped[n] ^= 1 << (n % 8)
		if s.apply(flipped, 0, unlimited) == nil || s.apply(journal[:n], 0, unlimited) == nil {
			t.Errorf("damage at offset %d was not detected", n)
		}
	}
	check(t, errors.Join(s.apply(journal, 0, unlimited), os.Mkdir(to+"/stray", 0o700)))
	if err := s.apply(journal, 0, unlimited); !errors.Is(err, ErrMismatch) {
		t.Errorf("got %v, want %v", err, ErrMismatch)
	}
}

func TestTargetChecksEntriesBeforeTheCommit(t *testing.T) {
	journal := sampleJournal(t)
	for want, maxCost := range map[error]int64{ErrTreeSize: 1, errInjected: 1 << 20} {
		target := Target{
			Replicas: []*Replica{{Admit: func(*tree.Entry) error { return errInjected }}},
			in:       newFrameReader(bytes.NewReader(journal)), out: newFrameWriter(io.Discard), maxCost: maxCost,
		}
		check(t, target.in.readJSON(headerFrame, new(int)))
		if _, err := target.Record(t.Context(), io.Discard, 0); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

// FuzzJournal computes the checksums of its frames, so that mutations reach the parser and the applier.
func FuzzJournal(f *testing.F) {
	var seed []byte
	journal := sampleJournal(f)
	for in := newFrameReader(bytes.NewReader(journal)); in.offset < int64(len(journal)); {
		kind, payload, err := in.read()
		check(f, err)
		seed = appendTexts(appendNumbers(seed, int64(kind)), string(payload))
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, input []byte) {
		var journal bytes.Buffer
		w := newFrameWriter(&journal)
		for in := (fields{rest: input}); len(in.rest) > 0; {
			check(t, w.write(byte(in.number()), []byte(in.text())))
		}
		parent := t.TempDir()
		check(t, errors.Join(w.out.Flush(), os.Mkdir(parent+"/copy", 0o700)))
		s := newStandby(t, parent, parent+"/copy")
		result := errors.Join(s.apply(input, 0, unlimited), s.apply(journal.Bytes(), 0, unlimited))
		if names, err := os.ReadDir(parent); err != nil || len(names) != 1 {
			t.Errorf("the parent of the copy has %v (%v) after the result %v", names, err, result)
		}
	})
}
