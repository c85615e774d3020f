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

// connect starts a sender that trusts timestamps of any age if trusting is set.
func connect(t *testing.T, from, to string, trusting bool) *Receiver {
	t.Helper()
	near, far := net.Pipe()
	s := &sender{wire: newWire(far), root: openDir(t, from), copied: index{}, stableAge: stableAge}
	if trusting {
		s.stableAge = -time.Hour
	}
	var sending sync.WaitGroup
	sending.Go(func() { _ = s.run(t.Context()); far.Close() }) // the receiver gets the error
	t.Cleanup(func() { near.Close(); sending.Wait() })
	r, err := NewReceiver(t.Context(), near, openDir(t, to))
	check(t, err)
	return r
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

func expectEqual(t *testing.T, r *Receiver, from, to string) {
	t.Helper()
	check(t, r.RunPass(t.Context()))
	if diff := cmp.Diff(describe(t, from), describe(t, to)); diff != "" {
		t.Fatalf("the copy differs (-source +copy):\n%s", diff)
	}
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
	size := func() int64 { return []int64{0, 1, minBlockSize, 30_000, chunkSize + 5}[random.IntN(5)] }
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
			from, to, outside := t.TempDir(), t.TempDir(), t.TempDir()
			untouched, random := describe(t, outside), rand.New(rand.NewPCG(seed, 1))
			root, err := os.OpenRoot(from)
			check(t, err)
			defer root.Close()
			r := connect(t, from, to, false)
			for pass := range 12 {
				for range 10 {
					mutate(random, root, outside)
				}
				if pass%5 == 4 { // as after a crash
					r = connect(t, from, to, false)
				}
				expectEqual(t, r, from, to)
			}
			if diff := cmp.Diff(untouched, describe(t, outside)); diff != "" {
				t.Errorf("a symbolic link was followed:\n%s", diff)
			}
		})
	}
}

func TestFinalPassRepairsChangesDuringEarlierPasses(t *testing.T) {
	from, to, outside := t.TempDir(), t.TempDir(), t.TempDir()
	root, err := os.OpenRoot(from)
	check(t, err)
	defer root.Close()
	r, done := connect(t, from, to, false), make(chan struct{})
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
		if err := r.RunPass(t.Context()); err != nil {
			<-done
			t.Fatal(err)
		}
	}
	expectEqual(t, r, from, to)
}

func TestLaterPassSendsOnlyChangedBlocksOfAMappedFile(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	name := filepath.Join(from, "db")
	check(t, os.WriteFile(name, bytes.Repeat([]byte{1}, 4*chunkSize), 0o600))
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	check(t, err)
	defer f.Close()
	mapped, err := unix.Mmap(int(f.Fd()), 0, 4*chunkSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	check(t, err)
	defer unix.Munmap(mapped)
	mapped[chunkSize] = 2 // the page is now dirty, so further writes do not change the file's times
	r := connect(t, from, to, false)
	expectEqual(t, r, from, to)
	before := r.Received.Load()
	mapped[chunkSize] = 3
	expectEqual(t, r, from, to)
	if sent := r.Received.Load() - before; sent != minBlockSize {
		t.Errorf("the second pass sent %d bytes, want one block of %d", sent, minBlockSize)
	}

	// A sender that skips unchanged files must notice such a write too.
	r = connect(t, from, to, true)
	expectEqual(t, r, from, to)
	waitForClockTick(t)
	mapped[chunkSize] = 4
	expectEqual(t, r, from, to)
}

// waitForClockTick returns when the coarse clock, which file systems use, has passed the present time.
func waitForClockTick(t *testing.T) {
	for now, coarse := time.Now(), (unix.Timespec{}); coarse.Nano() <= now.UnixNano(); {
		check(t, unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &coarse))
	}
}

func TestHugeSparseFileStaysSparse(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	f, err := os.Create(filepath.Join(from, "image"))
	check(t, err)
	_, err = f.WriteAt([]byte("middle"), 1<<39)
	check(t, errors.Join(err, f.Truncate(1<<40), f.Close(), unix.Mkfifo(filepath.Join(from, "pipe"), 0o600)))
	r := connect(t, from, to, false)
	check(t, errors.Join(r.RunPass(t.Context()), r.Sync()))
	var st unix.Stat_t
	check(t, unix.Stat(filepath.Join(to, "image"), &st))
	if st.Size != 1<<40 || st.Blocks*512 > 4*chunkSize || r.Received.Load() != minBlockSize {
		t.Errorf("the copy has %d bytes in %d sectors after %d bytes were sent", st.Size, st.Blocks, r.Received.Load())
	}
}

func TestDamagedCopyFailsVerificationAndIsRepaired(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	check(t, os.WriteFile(filepath.Join(from, "a"), []byte("right"), 0o600))
	r := connect(t, from, to, false)
	expectEqual(t, r, from, to)
	check(t, os.WriteFile(filepath.Join(to, "stray"), []byte("wrong"), 0o600))
	if err := r.RunPass(t.Context()); !errors.Is(err, ErrMismatch) {
		t.Fatalf("got error %v, want ErrMismatch", err)
	}
	check(t, os.WriteFile(filepath.Join(to, "a"), []byte("wrong"), 0o600))
	expectEqual(t, connect(t, from, to, false), from, to)
}
