package logs

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// rig is a sandbox with a simulated task that writes numbered lines.
type rig struct {
	*Rotator
	t       *testing.T
	path    string
	dir     *os.File
	out     *os.File // the task's descriptor
	logged  bytes.Buffer
	written int // number of lines written
}

func newRig(t *testing.T) *rig {
	t.Helper()
	r := &rig{t: t, path: t.TempDir()}
	var err error
	if r.out, err = os.OpenFile(filepath.Join(r.path, "stdout"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644); err != nil {
		t.Fatal(err)
	}
	if r.dir, err = os.Open(r.path); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.out.Close(); r.dir.Close() })
	r.restart()
	return r
}

// restart replaces the Rotator, as a daemon restart would.
func (r *rig) restart() { r.Rotator = New(slog.New(slog.NewTextHandler(&r.logged, nil))) }

const lineSize = 16

func line(n int) string { return fmt.Sprintf("line %010d\n", n) }

// write writes at least size bytes of lines.
func (r *rig) write(size int) {
	r.t.Helper()
	var b strings.Builder
	for ; b.Len() < size; r.written++ {
		b.WriteString(line(r.written))
	}
	if _, err := r.out.WriteString(b.String()); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) rotate(l Limit) {
	r.t.Helper()
	if err := r.Rotate(r.dir, "stdout", l); err != nil {
		r.t.Fatal(err)
	}
}

// text returns the content of the rotated files, oldest first, followed by the output file.
func (r *rig) text() string {
	r.t.Helper()
	var all string
	for n := 0; ; n++ {
		name := "stdout"
		if n > 0 {
			name = fmt.Sprintf("stdout.%d", n)
		}
		b, err := os.ReadFile(filepath.Join(r.path, name))
		if err != nil {
			return all
		}
		all = strings.TrimLeft(string(b), "\x00") + all
	}
}

// read returns all output that Read finds, and the position at which it starts.
func (r *rig) read() (text string, from int64) {
	r.t.Helper()
	buf := make([]byte, 5000)
	at, first := int64(0), true
	for {
		c, err := Read(r.dir, "stdout", at, buf)
		if err != nil {
			r.t.Fatal(err)
		}
		if first {
			from, first = c.Offset, false
		} else if c.Offset != at {
			r.t.Fatalf("Read() returned a chunk at offset %d, want %d", c.Offset, at)
		}
		text += string(buf[:c.N])
		if at = c.Offset + int64(c.N); at == c.End {
			return text, from
		}
	}
}

// checkComplete checks that the retained output has no gaps. Only lines at its beginning may be missing.
func (r *rig) checkComplete() {
	r.t.Helper()
	var all strings.Builder
	for n := range r.written {
		all.WriteString(line(n))
	}
	text, want := r.text(), all.String()
	if !strings.HasSuffix(want, text) || text == "" {
		r.t.Fatalf("wrote %d bytes; expected the %d retained bytes to be the end of that output", len(want), len(text))
	}
	read, from := r.read()
	if read != text || from != int64(len(want)-len(text)) {
		r.t.Fatalf("Read() returned %d bytes at offset %d, want all %d retained bytes", len(read), from, len(text))
	}
}

func (r *rig) size(name string) int64 {
	info, err := os.Lstat(filepath.Join(r.path, name))
	if err != nil {
		return -1
	}
	return info.Size()
}

// withoutFallocate simulates a file system that supports none of the given fallocate modes.
func (r *rig) withoutFallocate(modes uint32) {
	real := r.fallocate
	r.fallocate = func(fd int, mode uint32, off, size int64) error {
		if mode&modes != 0 {
			return unix.EOPNOTSUPP
		}
		return real(fd, mode, off, size)
	}
}

var small = Limit{Size: 64 << 10, Keep: 3}

func TestOldOutputMovesToNumberedFiles(t *testing.T) {
	r := newRig(t)
	r.write(60 << 10)
	r.rotate(small)
	if r.size("stdout.1") != -1 {
		t.Error("the file was rotated below its size limit")
	}
	for range 20 {
		r.write(30 << 10)
		r.rotate(small)
		r.checkComplete()
	}
	if r.size("stdout.3") < 60<<10 || r.size("stdout.4") != -1 {
		t.Errorf("wrong sizes after rotation: %d bytes in stdout.3, %d in stdout.4",
			r.size("stdout.3"), r.size("stdout.4"))
	}
	if kept := len(r.text()); kept < 3*60<<10 || int64(kept) > 4*small.Size {
		t.Errorf("the log retains %d bytes, want between 3 and 4 full files", kept)
	}
	entries, _ := os.ReadDir(r.path)
	if len(entries) != 4 {
		t.Errorf("unexpected files in the sandbox: %v", entries)
	}
}

func TestBurstIsTrimmedToRetentionLimit(t *testing.T) {
	r := newRig(t)
	r.write(1 << 20)
	r.rotate(small)
	r.checkComplete()
	if kept := int64(len(r.text())); kept < 3*small.Size || kept > 4*small.Size {
		t.Errorf("the log retains %d bytes, want between 3 and 4 full files", kept)
	}
	r.write(64 << 10)
	r.rotate(small)
	r.checkComplete()
	if kept := int64(len(r.text())); kept > 4*small.Size {
		t.Errorf("the log retains %d bytes, want at most 4 full files", kept)
	}
}

func TestNothingIsKeptWithRotateZero(t *testing.T) {
	r := newRig(t)
	for range 3 {
		r.write(100 << 10)
		r.rotate(Limit{Size: 64 << 10})
		r.checkComplete()
		if r.size("stdout") > 4096 || r.size("stdout.1") != -1 {
			t.Errorf("stdout has %d bytes and stdout.1 has %d, want at most 4096 and no rotated file",
				r.size("stdout"), r.size("stdout.1"))
		}
	}
	r.write(100 << 10)
	r.rotate(small) // change the limit
	r.write(100 << 10)
	r.rotate(small)
	r.checkComplete()
	r.write(100 << 10)
	r.rotate(Limit{Size: 64 << 10})
	r.checkComplete()
}

func TestRotateFallsBackOnLimitedFileSystems(t *testing.T) {
	for name, c := range map[string]struct {
		modes uint32
		says  string
	}{
		"holes only": {unix.FALLOC_FL_COLLAPSE_RANGE, "begin with a hole"},
		"truncating": {unix.FALLOC_FL_COLLAPSE_RANGE | unix.FALLOC_FL_PUNCH_HOLE, "may be lost"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.withoutFallocate(c.modes)
			lines := 0
			for range 8 {
				r.write(70 << 10)
				r.rotate(small)
				lines = r.written
				var all strings.Builder
				for n := range lines {
					all.WriteString(line(n))
				}
				if text := r.text(); !strings.HasSuffix(all.String(), text) || len(text) == 0 {
					t.Fatalf("expected the %d retained bytes to be the end of the written output", len(text))
				}
				if StoredBytes(r.dir, "stdout") > 8<<10 {
					t.Errorf("stdout still holds %d bytes, want at most 8 KiB", StoredBytes(r.dir, "stdout"))
				}
			}
			if c.modes&unix.FALLOC_FL_PUNCH_HOLE == 0 {
				r.checkComplete()
			}
			if got := r.logged.String(); strings.Count(got, c.says) != 1 {
				t.Errorf("said: %q", got)
			}
		})
	}
}

var errCrash = errors.New("killed")

// After a crash at any point, the next daemon completes the rotation, even if the task has written more.
func TestCrashNeitherLosesNorDuplicatesOutput(t *testing.T) {
	for name, modes := range map[string]uint32{
		"collapsing": 0, "holes only": unix.FALLOC_FL_COLLAPSE_RANGE,
		"truncating": unix.FALLOC_FL_COLLAPSE_RANGE | unix.FALLOC_FL_PUNCH_HOLE,
	} {
		for _, moment := range []string{copied, cleared, shifted, named} {
			for _, meanwhile := range []int{0, 100 << 10} {
				t.Run(fmt.Sprintf("%s/%s/%d", name, moment, meanwhile), func(t *testing.T) {
					r := newRig(t)
					r.withoutFallocate(modes)
					for range 5 {
						r.write(64 << 10)
						r.rotate(small)
					}
					r.write(64 << 10)
					r.at = func(now string) error {
						if now == moment {
							return errCrash
						}
						return nil
					}
					if err := r.Rotate(r.dir, "stdout", small); !errors.Is(err, errCrash) {
						t.Fatalf("Rotate returned %v, want the injected crash", err)
					}
					if modes&unix.FALLOC_FL_PUNCH_HOLE == 0 {
						read, from := r.read()
						if int64(r.written*lineSize) != from+int64(len(read)) {
							t.Errorf("Read during rotation returned %d bytes from offset %d, but %d were written",
								len(read), from, r.written*lineSize)
						}
					}
					r.write(meanwhile)
					r.restart()
					r.withoutFallocate(modes)
					r.rotate(small)
					var all strings.Builder
					for n := range r.written {
						all.WriteString(line(n))
					}
					if text := r.text(); !strings.HasSuffix(all.String(), text) || int64(len(text)) < small.Size {
						t.Errorf("expected the %d retained bytes to be the end of the written output", len(text))
					}
					if modes&unix.FALLOC_FL_PUNCH_HOLE == 0 {
						r.checkComplete()
					}
				})
			}
		}
	}
}

// The task writes continuously. Neither the files nor a reader that follows them may miss a line.
func TestConcurrentWritesAreNotLost(t *testing.T) {
	r := newRig(t)
	const lines = 20_000
	done := make(chan error, 1)
	go func() {
		var b []byte
		for n := range lines {
			b = append(b[:0], line(n)...)
			if _, err := r.out.Write(b); err != nil {
				done <- err
				return
			}
		}
		done <- nil
	}()
	followed := make(chan string, 1)
	go func() {
		var text strings.Builder
		buf, at := make([]byte, 777), int64(0)
		for text.Len() < lines*lineSize {
			c, err := Read(r.dir, "stdout", at, buf)
			if err != nil || c.Offset != at {
				fmt.Fprintf(&text, "Read() returned a chunk at offset %d, want %d (error: %v)", c.Offset, at, err)
				break
			}
			text.Write(buf[:c.N])
			at += int64(c.N)
		}
		followed <- text.String()
	}()
	var err error
	for running := true; running; {
		select {
		case err = <-done:
			running = false
		default:
		}
		r.rotate(Limit{Size: 8 << 10, Keep: maxKeep})
	}
	if err != nil {
		t.Fatal(err)
	}
	r.written = lines
	r.checkComplete()
	if len(r.text()) != lines*lineSize {
		t.Errorf("the log retains %d bytes, want %d", len(r.text()), lines*lineSize)
	}
	if text := <-followed; text != r.text() {
		t.Errorf("the %d bytes read while following the log differ from its content: …%q",
			len(text), text[max(len(text)-100, 0):])
	}
}

func TestRotateDoesNotFollowPlantedFiles(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "secret")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	body := strings.Repeat("s", 100<<10)
	must(os.WriteFile(secret, []byte(body), 0o644))
	for name, put := range map[string]func(r *rig) error{
		"a link":         func(r *rig) error { return os.Symlink(secret, filepath.Join(r.path, "stdout")) },
		"another name":   func(r *rig) error { return os.Link(secret, filepath.Join(r.path, "stdout")) },
		"a pipe":         func(r *rig) error { return unix.Mkfifo(filepath.Join(r.path, "stdout"), 0o644) },
		"a directory":    func(r *rig) error { return os.Mkdir(filepath.Join(r.path, "stdout"), 0o755) },
		"nothing at all": func(*rig) error { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			must(os.Remove(filepath.Join(r.path, "stdout")))
			must(put(r))
			if err := r.Rotate(r.dir, "stdout", small); (err == nil) != (name == "nothing at all") {
				t.Errorf("Rotate: %v", err)
			}
			if StoredBytes(r.dir, "stdout") > 0 && name != "another name" {
				t.Errorf("%d bytes", StoredBytes(r.dir, "stdout"))
			}
		})
	}
	for _, name := range []string{"stdout.1", ".stdout.cut", ".stdout.copy"} {
		r := newRig(t)
		must(os.Symlink(secret, filepath.Join(r.path, name)))
		r.write(100 << 10)
		err := r.Rotate(r.dir, "stdout", small)
		if name == ".stdout.cut" {
			if err == nil {
				t.Errorf("%s: no error", name)
			}
		} else if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if b, err := os.ReadFile(secret); err != nil || string(b) != body {
		t.Errorf("the host's file was changed: %d bytes, %v", len(b), err)
	}
}

func TestReadRestartsAfterTruncation(t *testing.T) {
	r := newRig(t)
	r.write(100 << 10)
	r.rotate(small)
	_, from := r.read()
	if err := os.Truncate(filepath.Join(r.path, "stdout"), 0); err != nil {
		t.Fatal(err)
	}
	if _, err := r.out.WriteString("anew"); err != nil {
		t.Fatal(err)
	}
	buf := make([]byte, 100)
	c, err := Read(r.dir, "stdout", int64(r.written*lineSize), buf)
	if err != nil || string(buf[:c.N]) != "anew" {
		t.Errorf("%+v %q, %v; from %d", c, buf[:c.N], err, from)
	}
}

func TestHolesDoNotCountTowardsLimit(t *testing.T) {
	r := newRig(t)
	if err := r.out.Truncate(1 << 30); err != nil { // as if the task wrote at its old offset after a truncation
		t.Fatal(err)
	}
	r.write(30 << 10)
	if n := StoredBytes(r.dir, "stdout"); n > 100<<10 {
		t.Errorf("stdout still holds %d bytes, want at most 100 KiB", n)
	}
	r.rotate(small)
	if r.size("stdout.1") != -1 {
		t.Error("a sparse file was rotated, but its hole must not count towards the size limit")
	}
	r.write(60 << 10)
	r.rotate(small)
	if n := r.size("stdout.1"); n < 60<<10 || n > 100<<10 {
		t.Errorf("the rotated file has %d bytes, want 60 to 100 KiB", n)
	}
}

// A node rotates all files sequentially, so one huge sparse file must not delay the others.
func TestHugeSparseFilesDoNotBlockRotation(t *testing.T) {
	r := newRig(t)
	for _, name := range []string{"stdout", ".stdout.cut"} {
		path := filepath.Join(r.path, name)
		if err := errors.Join(os.WriteFile(path, nil, 0o644), os.Truncate(path, 1<<43)); err != nil {
			t.Fatal(err)
		}
	}
	r.rotate(Default())
	if r.size(".stdout.cut") != -1 {
		t.Error("the unneeded temporary copy still exists")
	}
}

func TestLimitOverridesAreParsed(t *testing.T) {
	for _, c := range []struct {
		size, options string
		want          Limit
		bad           bool
	}{
		{"", "", Default(), false},
		{"1MB", "", Limit{1 << 20, 9}, false},
		{"0B", "rotate 2", Limit{0, 2}, false},
		{"", "rotate 0 missingok\n nocompress", Limit{10 << 20, 0}, false},
		{"100B", "", Limit{}, true},
		{"-1MB", "", Limit{}, true},
		{"many", "", Limit{}, true},
		{"", "compress", Limit{}, true},
		{"", "rotate", Limit{}, true},
		{"", "rotate -1", Limit{}, true},
		{"", "rotate 1001", Limit{}, true},
	} {
		got, err := Default().WithOverrides(c.size, c.options)
		if (err != nil) != c.bad || !c.bad && got != c.want {
			t.Errorf("%q %q: %+v, %v", c.size, c.options, got, err)
		}
	}
}
