package mirror

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openDir(t testing.TB, dir string) *os.File {
	f, err := os.Open(dir)
	check(t, err)
	t.Cleanup(func() { f.Close() })
	return f
}

// fill runs a pass of one round that writes in place, and returns the number of bytes that it has transferred.
func (s *standby) fill() (received int64, _ error) {
	near, far := net.Pipe()
	ctx := s.t.Context()
	var sending sync.WaitGroup
	defer sending.Wait()
	defer near.Close()
	sending.Go(func() {
		_ = s.source.Serve(ctx, far, func() (time.Duration, error) { // the target gets the error
			_, _, err := s.source.SendRound(ctx)
			return 0, err
		})
	})
	s.passes++
	has, target := s.has, Target{Replicas: s.replicas}
	s.has = ""
	if _, err := target.Connect(near, has, fmt.Sprint(s.passes)); err != nil {
		return 0, err
	}
	if err := target.Fill(ctx); err != nil {
		return 0, err
	}
	s.has = fmt.Sprint(s.passes)
	return target.Received.Load(), nil
}

// mustFill also checks the result.
func (s *standby) mustFill(from, to string) (received int64) {
	s.t.Helper()
	received, err := s.fill()
	check(s.t, err)
	s.expectEqual(from, to)
	return received
}

// describe lists a tree without using the code under test.
func describe(t testing.TB, root string) (lines []string) {
	t.Helper()
	first := map[uint64]string{}
	check(t, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		var st unix.Stat_t
		check(t, errors.Join(err, unix.Lstat(path, &st)))
		name := path[len(root):]
		if first[st.Ino] == "" {
			first[st.Ino] = name
		}
		var content []byte
		if d.Type().IsRegular() {
			content, err = os.ReadFile(path)
		}
		target, _ := os.Readlink(path) // empty for other types
		attribute := make([]byte, 16)
		_, _ = unix.Lgetxattr(path, "user.test", attribute) // unchanged if there is none
		lines = append(lines, fmt.Sprintf("%q %o %d:%d %v %q %q %q %.4x", name, st.Mode, st.Uid, st.Gid, st.Mtim,
			first[st.Ino], target, attribute, sha256.Sum256(content)))
		return err
	}))
	return lines
}

// mutate makes one random change, as a task might. Most errors mean that the change does not apply to the file.
func mutate(random *rand.Rand, root *os.Root, outside string) {
	path := func() string {
		names := []string{"a", "b", "c", "\xff d"}
		p := names[random.IntN(4)]
		for random.IntN(3) == 0 {
			p += "/" + names[random.IntN(4)]
		}
		return p
	}
	size := func() int64 { return []int64{0, 1, blockSize, 30_000, chunkSize + 5}[random.IntN(5)] }
	switch p, choice := path(), random.IntN(14); choice {
	case 0:
		_ = root.RemoveAll(p)
	case 1, 2:
		_ = root.Mkdir(p, 0o755)
	case 3:
		_ = root.Rename(p, path())
	case 4:
		_ = root.Link(p, path())
	case 5:
		_ = root.Symlink(outside, p)
	case 6:
		_ = root.Lchown(p, random.IntN(3), random.IntN(3))
	default:
		f, err := root.OpenFile(p, os.O_WRONLY|os.O_CREATE, 0o644)
		if err != nil {
			return
		}
		defer f.Close()
		switch choice {
		case 7:
			_ = f.Truncate(size())
		case 8:
			_ = unix.Fchmod(int(f.Fd()), 0o600|uint32(random.IntN(0o7777)))
		case 9:
			_ = unix.Fsetxattr(int(f.Fd()), "user.test", []byte{byte(random.IntN(3))}, 0)
		case 10:
			_ = unix.Fremovexattr(int(f.Fd()), "user.test")
		default:
			_, _ = f.WriteAt(bytes.Repeat([]byte{byte(random.IntN(3))}, int(size()%40_000)), size())
		}
	}
}

func TestCopyFollowsRandomChanges(t *testing.T) {
	for seed := range uint64(10) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			from, to, outside := t.TempDir(), memoryDir(t), t.TempDir()
			untouched, random := describe(t, outside), rand.New(rand.NewPCG(seed, 1))
			root, err := os.OpenRoot(from)
			check(t, err)
			defer root.Close()
			r := newStandby(t, from, to)
			for pass := range 12 {
				for range 10 {
					mutate(random, root, outside)
				}
				if pass%5 == 4 { // as after a crash
					r = newStandby(t, from, to)
				}
				r.mustFill(from, to)
			}
			if diff := cmp.Diff(untouched, describe(t, outside)); diff != "" {
				t.Errorf("a symbolic link was followed:\n%s", diff)
			}
		})
	}
}

func TestFinalPassRepairsChangesDuringEarlierPasses(t *testing.T) {
	from, to, outside := t.TempDir(), memoryDir(t), t.TempDir()
	root, err := os.OpenRoot(from)
	check(t, err)
	defer root.Close()
	r, done := newStandby(t, from, to), make(chan struct{})
	go func() {
		defer close(done)
		random := rand.New(rand.NewPCG(1, 2))
		for range 5000 {
			mutate(random, root, outside)
		}
	}()
	for changing := true; changing; {
		select {
		case <-done:
			changing = false
		default:
		}
		if _, err := r.fill(); err != nil {
			<-done
			t.Fatal(err)
		}
	}
	r.mustFill(from, to)
}

func TestLaterPassSendsOnlyChangedBlocksOfAMappedFile(t *testing.T) {
	from, to := t.TempDir(), memoryDir(t)
	name := filepath.Join(from, "db")
	check(t, os.WriteFile(name, bytes.Repeat([]byte{1}, 4*chunkSize), 0o600))
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	check(t, err)
	defer f.Close()
	mapped, err := unix.Mmap(int(f.Fd()), 0, 4*chunkSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	check(t, err)
	defer unix.Munmap(mapped)
	mapped[chunkSize] = 2 // the page is now dirty, so further writes do not change the file's times
	r := newStandby(t, from, to)
	r.mustFill(from, to)
	mapped[chunkSize] = 3
	if sent := r.mustFill(from, to); sent != blockSize {
		t.Errorf("the second pass sent %d bytes, want one block of %d", sent, blockSize)
	}

	// A source that skips unchanged files must notice such a write too.
	r = newStandby(t, from, to)
	r.source.stableAge = -time.Hour
	r.mustFill(from, to)
	waitForClockTick(t)
	mapped[chunkSize] = 4
	r.mustFill(from, to)
}

// waitForClockTick returns when the coarse clock, which file systems use, has passed the present time.
func waitForClockTick(t *testing.T) {
	for now, coarse := time.Now(), (unix.Timespec{}); coarse.Nano() <= now.UnixNano(); {
		check(t, unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &coarse))
	}
}

func TestHugeSparseFileStaysSparse(t *testing.T) {
	from, to := t.TempDir(), memoryDir(t)
	f, err := os.Create(filepath.Join(from, "image"))
	check(t, err)
	_, err = f.WriteAt([]byte("middle"), 1<<39)
	check(t, errors.Join(err, f.Truncate(1<<40), f.Close(), unix.Mkfifo(filepath.Join(from, "pipe"), 0o600)))
	received, err := newStandby(t, from, to).fill()
	check(t, err)
	var st unix.Stat_t
	check(t, unix.Stat(filepath.Join(to, "image"), &st))
	if st.Size != 1<<40 || st.Blocks*512 > 4*chunkSize || received != blockSize {
		t.Errorf("the copy has %d bytes in %d sectors after %d bytes were sent", st.Size, st.Blocks, received)
	}
}

func TestDamagedCopyFailsVerificationAndIsRepaired(t *testing.T) {
	from, to := t.TempDir(), memoryDir(t)
	check(t, os.WriteFile(filepath.Join(from, "a"), []byte("right"), 0o600))
	r := newStandby(t, from, to)
	r.mustFill(from, to)
	check(t, os.WriteFile(filepath.Join(to, "stray"), []byte("wrong"), 0o600))
	if _, err := r.fill(); !errors.Is(err, ErrMismatch) {
		t.Fatalf("got error %v, want ErrMismatch", err)
	}
	check(t, os.WriteFile(filepath.Join(to, "a"), []byte("wrong"), 0o600))
	r.mustFill(from, to)
}
