package filecopy

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"testing"
	"time"
)

// enterTree changes to a new directory with src/a, dst/old and file.
func enterTree(t *testing.T) {
	t.Chdir(t.TempDir())
	err := errors.Join(os.Mkdir("src", 0o755), os.Mkdir("dst", 0o755), os.WriteFile("src/a", []byte("new"), 0o600),
		os.WriteFile("dst/old", []byte("old"), 0o600), os.WriteFile("file", []byte("old"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
}

func expectFile(t *testing.T, name, want string) {
	t.Helper()
	if got, err := os.ReadFile(name); string(got) != want {
		t.Errorf("%s has %q, want %q (%v)", name, got, want, err)
	}
}

func packed(t *testing.T, source string) *bytes.Buffer {
	var archive bytes.Buffer
	if err := Pack(&archive, source, false); err != nil {
		t.Fatal(err)
	}
	return &archive
}

func TestCopyFollowsDockersPathRules(t *testing.T) {
	for _, c := range []struct{ from, to, want string }{
		{"src/a", "b", "b"}, {"src/a", "file", "file"}, {"src/a", "dst", "dst/a"}, {"src/a", "b/", ""},
		{"src", "b", "b/a"}, {"src/", "dst", "dst/src/a"}, {"src/.", "dst", "dst/a"}, {"src/.", "b", "b/a"},
		{"src", "file", ""}, {"src", "b/c", ""},
	} {
		enterTree(t)
		if err := Unpack(packed(t, c.from), c.to, Name(c.from), false); (err != nil) != (c.want == "") {
			t.Errorf("%+v: got %v", c, err)
		} else if err == nil {
			expectFile(t, c.want, "new")
		}
	}
}

func TestEntriesMayAlternateBetweenDirectories(t *testing.T) {
	enterTree(t)
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, h := range []tar.Header{
		{Name: "a/1"}, {Name: "b/c/2"}, {Name: "a/3"}, {Name: "4"},
		{Name: "b/5", Typeflag: tar.TypeLink, Linkname: "a/1"},
		{Name: "b/6", Typeflag: tar.TypeSymlink, Linkname: "c/2"},
	} {
		var content string
		if h.Linkname == "" {
			content = h.Name
		}
		h.Mode, h.Size = 0o644, int64(len(content))
		headerErr := w.WriteHeader(&h)
		if _, err := io.WriteString(w, content); headerErr != nil || err != nil {
			t.Fatal(headerErr, err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}

	if err := Unpack(&archive, "dst", Contents, false); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"a/3": "a/3", "4": "4", "b/5": "a/1", "b/6": "b/c/2"} {
		expectFile(t, "dst/"+name, want)
	}
}

// Each read becomes a message to the container.
func TestPipeBatchesSmallFiles(t *testing.T) {
	enterTree(t)
	for i := range 100 {
		if err := os.WriteFile(fmt.Sprint("src/", i), make([]byte, 1000), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	reads, size := 0, 0
	err := Pipe(func(w io.Writer) error { return Pack(w, "src", false) }, func(r io.Reader) error {
		for buffer := make([]byte, BufferSize); ; reads++ {
			n, err := r.Read(buffer)
			if err != nil {
				return nil
			}
			size += n
		}
	})
	if want := packed(t, "src").Len(); err != nil || size != want || reads > want/BufferSize+1 {
		t.Errorf("got %d of %d bytes in %d reads (%v)", size, want, reads, err)
	}
}

func TestPipeDeliversTheDataBeforeAFailure(t *testing.T) {
	var got []byte
	err := Pipe(func(w io.Writer) error {
		_, err := io.WriteString(w, "data")
		return errors.Join(err, fs.ErrPermission)
	}, func(r io.Reader) error {
		got, _ = io.ReadAll(r) // it returns the writer's error
		return io.ErrUnexpectedEOF
	})
	if string(got) != "data" || !errors.Is(err, fs.ErrPermission) {
		t.Errorf("got %q and %v", got, err)
	}
}

func TestArchiveWritesOnlyToItsTarget(t *testing.T) {
	dir := tar.Header{Name: "x", Typeflag: tar.TypeDir, Mode: 0o755}
	link := func(kind byte, name, to string) tar.Header {
		return tar.Header{Typeflag: kind, Name: name, Linkname: to}
	}
	for name, entries := range map[string][]tar.Header{
		"other name":       {{Name: "old"}},
		"sibling":          {dir, {Name: "old"}},
		"parent":           {dir, {Name: "x/../../file"}},
		"top-level link":   {link(tar.TypeSymlink, "x", "."), {Name: "x/old"}},
		"directory link":   {dir, link(tar.TypeSymlink, "x/l", ".."), {Name: "x/l/old"}},
		"file link":        {dir, link(tar.TypeSymlink, "x/l", "../old"), {Name: "x/l"}},
		"hard link":        {dir, link(tar.TypeLink, "x/l", "old")},
		"first hard link":  {link(tar.TypeLink, "x", "x/old")},
		"setuid attribute": {{Name: "x", Mode: 0o4755}},
	} {
		t.Run(name, func(t *testing.T) {
			enterTree(t)
			var archive bytes.Buffer
			w := tar.NewWriter(&archive)
			for _, h := range entries {
				if err := w.WriteHeader(&h); err != nil {
					t.Fatal(err)
				}
			}
			t.Log(Unpack(&archive, "dst", "x", false))
			expectFile(t, "dst/old", "old")
			expectFile(t, "file", "old")
			expectFile(t, "dst/x", "")
			expectFile(t, "dst/x/l", "")
			if info, err := os.Lstat("dst/x"); err == nil && info.Mode()&fs.ModeSetuid != 0 {
				t.Error("the copy is setuid")
			}
		})
	}
}

func TestInterruptedCopyKeepsTheExistingFile(t *testing.T) {
	enterTree(t)
	if err := Unpack(io.LimitReader(packed(t, "src/a"), 513), "file", "a", false); err == nil {
		t.Error("a truncated archive was accepted")
	}
	expectFile(t, "file", "old")
}

func TestInterruptedTreeHasNoTruncatedFile(t *testing.T) {
	enterTree(t)
	if err := Unpack(io.LimitReader(packed(t, "src"), 2*512+1), "dst", "src", false); err == nil {
		t.Error("a truncated archive was accepted")
	}
	if left, err := os.ReadDir("dst/src"); err != nil || len(left) > 0 {
		t.Errorf("the copy has %v (%v)", left, err)
	}
}

func TestTreeKeepsContentsAndAttributes(t *testing.T) {
	enterTree(t)
	modified := time.Unix(1e9, 0)
	for _, content := range []string{"created", "replaced", string(make([]byte, BufferSize+1))} {
		err := errors.Join(os.WriteFile("src/a", []byte(content), 0), os.Chmod("src/a", 0o775),
			os.Chtimes("src/a", modified, modified))
		if err = errors.Join(err, Unpack(packed(t, "src"), "dst", "src", false)); err != nil {
			t.Fatal(err)
		}
		expectFile(t, "dst/src/a", content)
		if info, err := os.Stat("dst/src/a"); err != nil || info.Mode() != 0o775 || !info.ModTime().Equal(modified) {
			t.Errorf("%.10q: got %v (%v)", content, info, err)
		}
	}
}

func TestDirectoryCopyDoesNotFollowALinkFromAnEarlierCopy(t *testing.T) {
	enterTree(t)
	if err := os.Symlink("..", "dst/src"); err != nil {
		t.Fatal(err)
	}
	if err := Unpack(packed(t, "src"), "dst", "src", false); err == nil {
		t.Error("the link was followed")
	}
	expectFile(t, "a", "")
}
