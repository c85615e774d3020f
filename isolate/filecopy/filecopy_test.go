package filecopy

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"testing"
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
