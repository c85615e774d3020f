package fetch

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/isolate/lib/nesting"
	"muster/offers/mesos"
)

// tarball returns a tar archive of members, in order.
func tarball(t *testing.T, members ...*tar.Header) []byte {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, h := range members {
		body := h.PAXRecords["body"]
		h.PAXRecords, h.Size, h.Format = nil, int64(len(body)), tar.FormatGNU
		if h.Mode == 0 {
			h.Mode = 0o644
		}
		_, err := io.WriteString(header(t, w, h), body)
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func header(t *testing.T, w *tar.Writer, h *tar.Header) io.Writer {
	t.Helper()
	if err := w.WriteHeader(h); err != nil {
		t.Fatal(err)
	}
	return w
}

func file(name, body string) *tar.Header {
	return &tar.Header{Typeflag: tar.TypeReg, Name: name, PAXRecords: map[string]string{"body": body}}
}

func link(kind byte, name, target string) *tar.Header {
	return &tar.Header{Typeflag: kind, Name: name, Linkname: target, Mode: 0o777}
}

func gzipped(t *testing.T, b []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	if _, err := z.Write(b); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// piped returns b as compressed by the named program.
func piped(t *testing.T, b []byte, program string) []byte {
	t.Helper()
	c := exec.Command(program, "-c")
	c.Stdin = bytes.NewReader(b)
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%s: %v", program, err)
	}
	return out
}

func TestArchivesAreUnpacked(t *testing.T) {
	plain := tarball(t,
		&tar.Header{Typeflag: tar.TypeDir, Name: "d/", Mode: 0o755}, file("./d/f", "content"),
		link(tar.TypeSymlink, "d/l", "f"), link(tar.TypeLink, "h", "d/f"),
		&tar.Header{Typeflag: tar.TypeDir, Name: "closed/", Mode: 0o555}, file("closed/f", "content"),
		&tar.Header{Typeflag: tar.TypeReg, Name: "run", Mode: 0o6777, PAXRecords: map[string]string{"body": "#!"}})
	zipped := func() []byte {
		var out bytes.Buffer
		z := zip.NewWriter(&out)
		for name, mode := range map[string]fs.FileMode{"d/f": 0o644, "closed/f": 0o644, "d/l": fs.ModeSymlink | 0o777, "h": 0o644, "run": 0o755} {
			h := &zip.FileHeader{Name: name, Method: zip.Deflate}
			h.SetMode(mode)
			w, err := z.CreateHeader(h)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.WriteString(w, map[string]string{"d/l": "f", "run": "#!"}[name]+map[bool]string{true: "content"}[name != "d/l" && name != "run"])
		}
		if err := z.Close(); err != nil {
			t.Fatal(err)
		}
		return out.Bytes()
	}()
	files := map[string][]byte{"/a.tar": plain, "/a.tar.gz": gzipped(t, plain), "/a.tgz": gzipped(t, plain), "/a.zip": zipped}
	for program, endings := range map[string][]string{"bzip2": {".tar.bz2", ".tbz2"}, "xz": {".tar.xz", ".txz"}} {
		if _, err := exec.LookPath(program); err != nil {
			t.Logf("not tested: %v", err)
			continue
		}
		for _, e := range endings {
			files["/a"+e] = piped(t, plain, program)
		}
	}
	site := newSite(t, files)
	for name := range files {
		for _, cache := range []bool{false, true} {
			u := uri(site.URL + name)
			u.Cache = &cache
			s := spec(t, u)
			prepare(t, newFetcher(t, 1<<20), s)
			for _, f := range []string{"d/f", "d/l", "h", "closed/f"} {
				want(t, s, f, "content")
			}
			if info, err := os.Stat(filepath.Join(s.Sandbox, "run")); err != nil || info.Mode() != 0o755 {
				t.Errorf("%s: wrong mode of extracted file: %v %v", name, info.Mode(), err)
			}
			_, err := os.Stat(filepath.Join(s.Sandbox, name))
			if kept := err == nil; kept == cache {
				t.Errorf("%s (cache: %v): archive exists in the sandbox = %v, want it there only if it is not cached",
					name, cache, kept)
			}
			_ = os.Chmod(filepath.Join(s.Sandbox, "closed"), 0o755) // so that the cleanup can remove it
		}
	}
}

func TestGzipFileIsUnpackedWithoutExtension(t *testing.T) {
	site := newSite(t, map[string][]byte{"/f.txt.gz": gzipped(t, []byte("content"))})
	s := spec(t, uri(site.URL+"/f.txt.gz"))
	prepare(t, newFetcher(t, 0), s)
	want(t, s, "f.txt", "content")
	no := uri(site.URL + "/f.txt.gz")
	no.Extract = new(false)
	s = spec(t, no)
	prepare(t, newFetcher(t, 0), s)
	want(t, s, "f.txt.gz", string(site.files["/f.txt.gz"]))
	if _, err := os.Stat(filepath.Join(s.Sandbox, "f.txt")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the archive was extracted although extraction is off: %v", err)
	}
}

func TestArchivesCannotEscapeSandbox(t *testing.T) {
	outside := t.TempDir()
	target := filepath.Join(outside, "target")
	if err := os.WriteFile(target, []byte("safe"), 0o644); err != nil {
		t.Fatal(err)
	}
	rel := "../" + filepath.Base(outside)
	for what, members := range map[string][]*tar.Header{
		"dots":             {file("../target", "evil")},
		"dots inside":      {file("a/../../target", "evil")},
		"through a link":   {link(tar.TypeSymlink, "l", outside), file("l/target", "evil")},
		"relative link":    {link(tar.TypeSymlink, "l", rel), file("l/target", "evil")},
		"link twice":       {link(tar.TypeSymlink, "l", "m"), link(tar.TypeSymlink, "m", outside), file("l/target", "evil")},
		"directory linked": {link(tar.TypeSymlink, "l", outside), {Typeflag: tar.TypeDir, Name: "l", Mode: 0o777}, file("l/target", "evil")},
		"hard link":        {link(tar.TypeLink, "h", target), file("h", "evil")},
		"hard link dots":   {link(tar.TypeLink, "h", rel+"/target"), file("h", "evil")},
	} {
		site := newSite(t, map[string][]byte{"/a.tar": tarball(t, members...)})
		if err := newFetcher(t, 0).Prepare(t.Context(), spec(t, uri(site.URL+"/a.tar"))); err == nil {
			t.Errorf("%s: unpacked", what)
		}
		if got, err := os.ReadFile(target); err != nil || string(got) != "safe" {
			t.Errorf("%s: the file outside the sandbox changed to %q, %v", what, got, err)
		}
	}
	// Extracting a member replaces an existing symlink instead of writing through it. An absolute member name is
	// treated as relative to the sandbox.
	site := newSite(t, map[string][]byte{"/a.tar": tarball(t, link(tar.TypeSymlink, "l", target), file("l", "mine"), file("/abs", "mine"))})
	s := spec(t, uri(site.URL+"/a.tar"))
	prepare(t, newFetcher(t, 0), s)
	want(t, s, "l", "mine")
	want(t, s, "abs", "mine")
	if got, _ := os.ReadFile(target); string(got) != "safe" {
		t.Errorf("the file outside the sandbox changed to %q", got)
	}
}

func TestArchiveBombStopsAtDiskQuota(t *testing.T) {
	bomb := gzipped(t, make([]byte, 8<<20))
	site := newSite(t, map[string][]byte{"/bomb.gz": bomb})
	f := newFetcher(t, 0)
	f.cfg.Quota = true
	s := spec(t, uri(site.URL+"/bomb.gz"))
	s.Resources = disk(t, 1)
	if err := f.Prepare(t.Context(), s); !errors.Is(err, errNoSpace) || !strings.Contains(err.Error(), "1 MB of disk") {
		t.Errorf("%v", err)
	}
	if info, err := os.Stat(filepath.Join(s.Sandbox, "bomb")); err == nil && info.Size() > 1<<20 {
		t.Errorf("wrote %d bytes, which exceeds the limit", info.Size())
	}
}

// The total number of bytes written is limited too. Otherwise an archive whose members overwrite each other could be
// extracted forever without ever filling the disk.
func TestArchiveIsLimitedToInitialFreeSpace_Long(t *testing.T) {
	s := spec(t)
	isolatetest.SmallDisk(t, s.Sandbox, "size=64m")
	body := strings.Repeat("\x00", 36<<20)
	site := newSite(t, map[string][]byte{"/a.tar.gz": gzipped(t, tarball(t, file("same", body), file("same", body)))})
	s.Command.Uris = []*mesos.CommandInfo_URI{uri(site.URL + "/a.tar.gz")}
	if err := newFetcher(t, 0).Prepare(t.Context(), s); !errors.Is(err, errNoSpace) {
		t.Errorf("%v", err)
	}
}

func TestArchiveEntryCountIsLimited(t *testing.T) {
	r := &diskGuard{entries: maxEntries}
	if err := r.addEntry(); !errors.Is(err, errNoSpace) {
		t.Errorf("%v", err)
	}
}

// The central directory of a zip archive is loaded into memory, so its size must be limited even if the disk has enough
// space.
func TestZipDirectorySizeIsLimited_Long(t *testing.T) {
	member := append([]byte("PK\x01\x02"), make([]byte, 43)...)
	member[28] = 1 // length of the member's name
	list := bytes.Repeat(member, maxZipDirectory/len(member)+100)
	end := binary.LittleEndian.AppendUint32(append([]byte("PK\x05\x06"), make([]byte, 8)...), uint32(len(list)))
	site := newSite(t, map[string][]byte{"/a.zip": slices.Concat(list, end, make([]byte, 6))})
	if err := newFetcher(t, 0).Prepare(t.Context(), spec(t, uri(site.URL+"/a.zip"))); !errors.Is(err, errNoSpace) {
		t.Errorf("%v", err)
	}
}

// Only a limited number of memory-intensive archives are unpacked at the same time.
func TestConcurrentLargeArchivesAreLimited(t *testing.T) {
	f := newFetcher(t, 0)
	for range maxLargeUnpacks {
		if _, err := f.large.Acquire(t.Context(), "another"); err != nil {
			t.Fatal(err)
		}
	}
	site := newSite(t, map[string][]byte{"/a.zip": nil, "/a.gz": gzipped(t, []byte("small"))})
	prepare(t, f, spec(t, uri(site.URL+"/a.gz")))
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := f.Prepare(ctx, spec(t, uri(site.URL+"/a.zip"))); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a fetch beyond the concurrency limit returned %v, want DeadlineExceeded", err)
	}
}

func unpacked(t *testing.T, name string, archive []byte) *isolate.Spec {
	t.Helper()
	s := spec(t, uri(newSite(t, map[string][]byte{"/" + name: archive}).URL+"/"+name))
	prepare(t, newFetcher(t, 0), s)
	return s
}

// zipOf returns a zip archive in which each member has no Unix mode, as Java writes them.
func zipOf(t *testing.T, names ...string) []byte {
	t.Helper()
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	for _, name := range names {
		w, err := z.Create(name)
		if err == nil && !strings.HasSuffix(name, "/") {
			_, err = io.WriteString(w, "content")
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestZipMembersWithoutUnixModeAreAccessible(t *testing.T) {
	s := unpacked(t, "a.zip", zipOf(t, "d/", "d/f"))
	for name, want := range map[string]fs.FileMode{"d": fs.ModeDir | 0o755, "d/f": 0o644} {
		if info, err := os.Stat(filepath.Join(s.Sandbox, name)); err != nil || info.Mode() != want {
			t.Errorf("%s: %v, %v, want mode %v", name, info, err, want)
		}
	}
}

// Written by Python: zipfile with ZIP_BZIP2, and lzma with a dict_size of 96 MB. Both hold the file f.
const (
	zipWithBzip2 = "UEsDBC4AAAAMAPJjml2pMMX+KwAAAAcAAAABAAAAZkJaaDkxQVkmU1kjDcr9AAAAAYAKAYQAIAAhg0GaAVML" +
		"i7kinChIEYblfoBQSwECLgMuAAAADADyY5pdqTDF/isAAAAHAAAAAQAAAAAAAAAAAAAAgAEAAAAAZlBLBQYA" +
		"AAAAAQABAC8AAABKAAAAAAA="
	tarWithLargeDictionary = "/Td6WFoAAATm1rRGAgAhAR0AAAB1qOR04Cf/AFtdADMAM1AYaImDAdzibiEFX+y+Q1pTw5Ws0GXNe6xtgtmN" +
		"51QpqcP1uF7d9YuWpTBW2q2KO2yLl8TWLIL+lgsShiRzwxuJsv8Whq87Ny3K6d3EIP/+Gx0w5r90AAAAAKpx" +
		"5MeoYkOEAAF3gFAAAACUVpmvscRn+wIAAAAABFla"
)

func TestArchiveFormatIsDetectedFromContent(t *testing.T) {
	decoded := func(text string) []byte {
		b, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	plain := tarball(t, file("BZh", ""), file("f", "content"))
	for name, archive := range map[string][]byte{
		"plain.tar.gz": plain, "gzip.tar": gzipped(t, plain), "twice.tgz": gzipped(t, gzipped(t, plain)),
		"tar.zip": gzipped(t, plain), "zip.tar.xz": zipOf(t, "f"),
		"bzip2.zip": decoded(zipWithBzip2), "large.txz": decoded(tarWithLargeDictionary),
	} {
		t.Run(name, func(t *testing.T) { want(t, unpacked(t, name, archive), "f", "content") })
	}
}

func TestSpecialMembersDoNotFailTheTask(t *testing.T) {
	s := unpacked(t, "a.tar", tarball(t, file("f", "content"), link(tar.TypeLink, "./f", "f"),
		&tar.Header{Typeflag: tar.TypeFifo, Name: "fifo"},
		&tar.Header{Typeflag: tar.TypeChar, Name: "null", Devmajor: 1, Devminor: 3}))
	want(t, s, "f", "content")
	for _, name := range []string{"fifo", "null"} {
		if _, err := os.Lstat(filepath.Join(s.Sandbox, name)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s was created: %v", name, err)
		}
	}
	if log, err := os.ReadFile(filepath.Join(s.Sandbox, "stderr")); !bytes.Contains(log, []byte("Skipped 2 ")) {
		t.Errorf("stderr = %q, %v", log, err)
	}
}

func TestArchiveDepthIsLimited(t *testing.T) {
	deep := file(strings.Repeat("d/", nesting.MaxDepth)+"f", "")
	site := newSite(t, map[string][]byte{"/a.tar": tarball(t, deep)})
	err := newFetcher(t, 0).Prepare(t.Context(), spec(t, uri(site.URL+"/a.tar")))
	if !strings.Contains(fmt.Sprint(err), nesting.ErrTooDeep.Error()) {
		t.Errorf("got %v, want %v", err, nesting.ErrTooDeep)
	}
}
