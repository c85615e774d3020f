package image

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/image/blob"
	"muster/isolate/isolatetest"
	"muster/isolate/isolatetest/registry"
)

func (s *Store) ids(t *testing.T) (ids []string) {
	t.Helper()
	for _, l := range s.List() {
		ids = append(ids, l.ID)
	}
	slices.Sort(ids)
	return ids
}

func ids(images ...*Image) (out []string) {
	for _, i := range images {
		out = append(out, i.ID)
	}
	slices.Sort(out)
	return out
}

func TestPruneKeepsUsedAndExcludedImages(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	base := text(t, "a", "base")
	image := func(name string) *Image {
		return s.mustPull(t, Request{Name: r.Push(name, registry.Image(t, v1.Config{User: name}, base, text(t, "b", name)))})
	}
	used, excluded, unused := image("used:1"), image("excluded:1"), image("unused:1")
	if err := s.recordUse("c1", "", []string{used.ID}); err != nil {
		t.Fatal(err)
	}
	if err := s.Prune(t.Context(), []string{r.Host + "/excluded:1"}); err != nil {
		t.Fatal(err)
	}
	if got := s.ids(t); !slices.Equal(got, ids(used, excluded)) {
		t.Errorf("left %v", got)
	}
	if n := strings.Count(s.files(t), "layers/"); n != 3 {
		t.Errorf("%d layers are left, want 3: %s", n, s.files(t))
	}
	// Reopen the store, as a restarted daemon would.
	s = open(t, s.cfg)
	if err := s.Prune(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	if got := s.ids(t); !slices.Equal(got, ids(used)) {
		t.Errorf("left %v", got)
	}
	list := s.List()
	if len(list) != 1 || !slices.Equal(list[0].Containers, []string{"c1"}) || !slices.Equal(list[0].Names, []string{r.Host + "/used:1"}) {
		t.Errorf("list: %+v", list)
	}
	if err := s.releaseContainer("c1"); err != nil {
		t.Fatal(err)
	}
	if err := s.Prune(t.Context(), nil); err != nil || s.files(t) != "" || len(s.ids(t)) != 0 {
		t.Errorf("left %s, %v", s.files(t), err)
	}
	if unused.ID == "" || s.Prune(t.Context(), []string{"Not A Name"}) == nil {
		t.Error("an invalid image name was accepted as an exclusion")
	}
}

// Concurrent pulls may free space on a full disk at the same time.
func TestConcurrentRemovalsSucceed(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	var layers []v1.Layer
	for n := range 30 {
		layers = append(layers, text(t, fmt.Sprint(n), "x"))
	}
	s.mustPull(t, Request{Name: r.Push("unused", registry.Image(t, v1.Config{}, layers...))})
	all := make(chan error)
	for range 4 {
		go func() { all <- s.Prune(t.Context(), nil) }()
	}
	for range 4 {
		if err := <-all; err != nil {
			t.Error(err)
		}
	}
}

func TestStoreRecoversFromInterruptedOperations(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	full := r.Push("x:1", registry.Image(t, v1.Config{}, text(t, "a", "1"), text(t, "b", "2")))
	img := s.mustPull(t, Request{Name: full})
	for name, harm := range map[string]func() error{
		"in the middle of a fetch and an unpack": func() error {
			return os.MkdirAll(s.path("part", "layer-1", "fs", "x"), 0o755)
		},
		"after a layer was moved to the trash": func() error {
			return os.Rename(s.layerDir(img.Layers[0]), s.path("part", "gone-x"))
		},
		"after images were removed, but before their layers": func() error {
			return writeJSON(s.path("catalog.json"), catalog{Images: map[string]*Image{}, Names: map[string]nameEntry{}})
		},
		"before a container's use was written": func() error { return os.MkdirAll(s.path("containers", "c9"), 0o700) },
		"in the middle of writing the catalog": func() error { return os.WriteFile(s.path(".catalog.json-1"), []byte("{"), 0o600) },
	} {
		if err := harm(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		s = open(t, s.cfg)
		if got := s.files(t); strings.Contains(got, "part/") {
			t.Errorf("%s: left %s", name, got)
		}
		s.mustPull(t, Request{Name: full})
		for _, dir := range s.layerPaths(img.Layers) {
			if entries, err := os.ReadDir(dir); len(entries) != 1 || err != nil {
				t.Errorf("%s: %s holds %v, %v", name, dir, entries, err)
			}
		}
	}
	ids, err := s.Step().List()
	if err != nil || !slices.Equal(ids, []isolate.ID{"c9"}) {
		t.Errorf("list: %v %v", ids, err)
	}
	if err := s.releaseContainer("c9"); err != nil {
		t.Error(err)
	}
}

func TestCollectEvictsByAgeAndDiskPressure(t *testing.T) {
	r := registry.New(t)
	s := open(t, Config{GC: GC{MaxAge: time.Hour, Headroom: 1e-9, Excluded: []string{r.Host + "/stays:1"}}})
	image := func(name string) *Image {
		return s.mustPull(t, Request{Name: r.Push(name, registry.Image(t, v1.Config{User: name}, text(t, "b", name)))})
	}
	old, stays, young := image("old:1"), image("stays:1"), image("young:1")
	err := s.updateCatalog(func(c *catalog) {
		for _, id := range ids(old, stays) {
			img := *c.Images[id]
			img.Used = time.Now().Add(-2 * time.Hour)
			c.Images[id] = &img
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.CollectGarbage(t.Context()); err != nil || !slices.Equal(s.ids(t), ids(stays, young)) {
		t.Errorf("unexpected images after garbage collection by age: %v, %v", s.ids(t), err)
	}
	s.cfg.GC.Headroom = 0.999999 // require more free space than the disk can ever have
	if err := s.CollectGarbage(t.Context()); err != nil || !slices.Equal(s.ids(t), ids(stays)) {
		t.Errorf("unexpected images after garbage collection for free space: %v, %v", s.ids(t), err)
	}
}

func TestImagesOfServicesAndJobsAreEvictedLast(t *testing.T) {
	r, cfg := registry.New(t), Config{Dir: t.TempDir(), GC: GC{Headroom: 0.999999}} // the disk is always too full
	s := open(t, cfg)
	run := func(name, workload string) *Image {
		img := s.mustPull(t, Request{Name: r.Push(name, registry.Image(t, v1.Config{User: name}, text(t, "b", name)))})
		if err := errors.Join(s.recordUse("c", workload, ids(img)), s.releaseContainer("c")); err != nil {
			t.Fatal(err)
		}
		return img
	}
	previous, current, other := run("job:1", "backup"), run("job:2", "backup"), run("other:1", "")
	s.Close()
	s = open(t, cfg)
	s.cfg.GC.MaxAge = time.Nanosecond
	order := s.unused(nil, true)
	if len(order) != 3 || order[0].ID != previous.ID || order[1].ID != other.ID {
		t.Errorf("wrong eviction order: %v", order)
	}
	err := errors.Join(s.CollectGarbage(t.Context()), s.Evict(t.Context(), never))
	if err != nil || !slices.Equal(s.ids(t), ids(current)) {
		t.Errorf("remaining images are %v (error %v), want only the job's current image", s.ids(t), err)
	}
	if err := s.EvictRetained(t.Context(), never); err != nil || len(s.ids(t))+len(s.catalog.Retained) != 0 {
		t.Errorf("images %v and retained entries %v remain (error %v), want none", s.ids(t), s.catalog.Retained, err)
	}
}

// The disk has space for two images. A pull evicts unused images, but only if that frees enough space.
func TestPullEvictsUnusedImagesForSpace(t *testing.T) {
	dir := t.TempDir()
	isolatetest.SmallDisk(t, dir, "size=8m")
	r, s := registry.New(t), open(t, Config{Dir: filepath.Join(dir, "images")})
	image := func(name string, size int) Request {
		return Request{Name: r.Push(name, registry.Image(t, v1.Config{User: name}, text(t, name, strings.Repeat("x", size))))}
	}
	first, second := s.mustPull(t, image("first:1", 3<<20)), s.mustPull(t, image("second:1", 3<<20))
	s.expectPullError(t, image("huge:1", 16<<20), "not enough disk space for the image")
	if !slices.Equal(s.ids(t), ids(first, second)) {
		t.Errorf("images were evicted for a pull that could not fit anyway: %v", s.ids(t))
	}
	if err := s.recordUse("c", "", ids(first)); err != nil {
		t.Fatal(err)
	}
	third := s.mustPull(t, image("third:1", 3<<20))
	if !slices.Equal(s.ids(t), ids(first, third)) {
		t.Errorf("remaining images are %v, want first and third", s.ids(t))
	}
	if err := s.releaseContainer("c"); err != nil {
		t.Error(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "fill"), make([]byte, 8<<20), 0o644); !errors.Is(err, unix.ENOSPC) {
		t.Fatal(err)
	}
	if err := s.Prune(t.Context(), nil); err != nil || len(s.ids(t)) != 0 {
		t.Errorf("Prune() on a full disk left images %v (error %v), want none", s.ids(t), err)
	}
}

// A caller that needs disk space benefits from an eviction that another caller has already started.
func TestEvictionFreesSpaceForAllWaiters(t *testing.T) {
	dir := t.TempDir()
	isolatetest.SmallDisk(t, dir, "size=16m")
	r, s := registry.New(t), open(t, Config{Dir: filepath.Join(dir, "images")})
	files := make([]registry.File, 1<<10) // many files, so that the removal takes a while
	for i := range files {
		files[i] = registry.File{Name: fmt.Sprint(i), Body: strings.Repeat("x", 8<<10)}
	}
	s.mustPull(t, Request{Name: r.Push("unused:1", registry.Image(t, v1.Config{}, registry.Layer(t, files...)))})
	all := make(chan error)
	for range 4 {
		go func() {
			_, err := s.makeRoom(t.Context(), 12<<20)
			all <- err
		}()
	}
	for range 4 {
		if err := <-all; err != nil {
			t.Error(err)
		}
	}
}

func TestManySmallFilesDoNotFillDisk(t *testing.T) {
	dir := t.TempDir()
	isolatetest.SmallDisk(t, dir, "size=8m")
	r, s := registry.New(t), open(t, Config{Dir: filepath.Join(dir, "images")})
	files := make([]registry.File, 4<<10)
	for i := range files {
		files[i] = registry.File{Name: fmt.Sprint(i), Body: "x"} // each file takes a whole block
	}
	s.expectPullError(t, Request{Name: r.Push("small:1", registry.Image(t, v1.Config{}, registry.Layer(t, files...)))}, "not enough disk space for the image")
}

// The total number of bytes written is limited too. Otherwise a layer whose files overwrite each other could be
// unpacked forever without ever filling the disk.
func TestSelfOverwritingLayerIsRejected_Long(t *testing.T) {
	dir := t.TempDir()
	isolatetest.SmallDisk(t, dir, "size=16m")
	r, s := registry.New(t), open(t, Config{Dir: filepath.Join(dir, "images")})
	same := registry.File{Name: "same", Body: strings.Repeat("x", 5<<20)}
	s.expectPullError(t, Request{Name: r.Push("same:1", registry.Image(t, v1.Config{}, registry.Layer(t, slices.Repeat([]registry.File{same}, 15)...)))}, "too large for this disk")
}

// Free space is checked again during a pull, because concurrent pulls and tasks may use it up after the first check.
func TestFreeSpaceIsRecheckedDuringPull(t *testing.T) {
	dir := t.TempDir()
	isolatetest.SmallDisk(t, dir, "size=256m")
	s := open(t, Config{Dir: filepath.Join(dir, "images")})
	fits := spaceFilter(t.Context(), s.makeRoom)
	unpack := func(mb int) (err error) {
		for range mb {
			if err == nil {
				_, err = fits(&tar.Header{Typeflag: tar.TypeReg, Size: 1 << 20})
			}
		}
		return err
	}
	download := func() error {
		r := blob.Ref{Digest: "sha256:" + strings.Repeat("0", 64), Size: 2 * spaceCheckInterval}
		return s.blobs.Fetch(t.Context(), r, func(d *blob.Download) error {
			return d.Append(t.Context(), bytes.NewReader(make([]byte, r.Size)))
		})
	}
	if err := download(); !errors.Is(err, blob.ErrCorrupt) || unpack(1) != nil {
		t.Fatal("the write failed although there is free space", err)
	}
	if err := os.WriteFile(filepath.Join(dir, "fill"), make([]byte, 215<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := download(); !errors.Is(err, unix.ENOSPC) || !strings.Contains(err.Error(), "not enough disk space") {
		t.Errorf("download on a full disk: got %v, want ENOSPC", err)
	}
	more := make([]byte, 40<<20) // replaces the partial download, which could be evicted
	if err := errors.Join(s.sweepBlobs(false, 0, nil), os.WriteFile(filepath.Join(dir, "more"), more, 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := unpack(100); !errors.Is(err, unix.ENOSPC) {
		t.Errorf("extraction on a full disk: got %v, want ENOSPC", err)
	}
}

func TestDiskWithoutInodeCountsHasSpace(t *testing.T) {
	for name, test := range map[string]struct {
		files, free uint64
		has         bool
	}{"ext4": {1000, 500, true}, "ext4, nearly full": {1000, 10, false}, "Btrfs": {0, 0, true}, "CephFS": {1000, 1<<64 - 1, true}} {
		if got := diskSpaceOf(&unix.Statfs_t{Blocks: 1000, Bavail: 500, Bsize: 4096, Files: test.files, Ffree: test.free}); got.has(1) != test.has {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestCollectEvictsWhenInodesRunOut(t *testing.T) {
	dir := t.TempDir()
	isolatetest.SmallDisk(t, dir, "size=64m,nr_inodes=200")
	r, s := registry.New(t), open(t, Config{Dir: filepath.Join(dir, "images"), GC: GC{Headroom: .5}})
	img := s.mustPull(t, Request{Name: r.Push("x:1", registry.Image(t, v1.Config{}, text(t, "a", "1")))})
	if err := s.CollectGarbage(t.Context()); err != nil || !slices.Equal(s.ids(t), ids(img)) {
		t.Errorf("Collect() with enough free space left images %v (error %v), want the image to be kept", s.ids(t), err)
	}
	for i := range 100 {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.CollectGarbage(t.Context()); err != nil || len(s.ids(t)) != 0 {
		t.Errorf("without: %v, %v", s.ids(t), err)
	}
}

// Removing a container's files must work even if that container has used all inodes.
func TestScratchIsRemovedWithoutFreeInodes(t *testing.T) {
	dir := t.TempDir()
	isolatetest.SmallDisk(t, dir, "size=64m,nr_inodes=200")
	s := open(t, Config{Dir: filepath.Join(dir, "images")})
	if err := s.recordUse("c", "", nil); err != nil {
		t.Fatal(err)
	}
	var err error
	for i := 0; err == nil; i++ {
		err = os.WriteFile(s.path("containers", "c", fmt.Sprint(i)), nil, 0o600)
	}
	if !errors.Is(err, unix.ENOSPC) {
		t.Fatal(err)
	}
	if err := s.releaseContainer("c"); err != nil {
		t.Error(err)
	}
	if got := s.files(t); got != "" {
		t.Errorf("the store still contains files (listing of %d bytes), want none", len(got))
	}
}

// The test uses a mount point as an example of something that cannot be removed. Files that a privileged container has
// made immutable are another example.
func TestOpenToleratesUnremovableFiles(t *testing.T) {
	s := open(t, Config{})
	held := s.path("part", "left-x", "held")
	if err := os.MkdirAll(held, 0o755); err != nil {
		t.Fatal(err)
	}
	isolatetest.SmallDisk(t, held, "")
	open(t, s.cfg)
}

// A pull continues as long as at least one caller is waiting for it, and is canceled when the last caller stops
// waiting.
func TestPullIsCanceledWhenLastWaiterLeaves(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	full := r.Push("x:1", registry.Image(t, v1.Config{}, text(t, "a", "1")))
	asked, ended, wait := make(chan struct{}, 64), make(chan struct{}, 8), make(chan struct{})
	r.Intercept = func(_ http.ResponseWriter, q *http.Request) bool {
		asked <- struct{}{}
		select {
		case <-q.Context().Done():
			ended <- struct{}{}
		case <-wait:
		}
		return false
	}
	ask := func() (context.CancelFunc, chan error) {
		ctx, cancel := context.WithCancel(t.Context())
		failed := make(chan error, 1)
		n := s.flights.waiting()
		go func() {
			_, unpin, err := s.get(ctx, Request{Name: full})
			if err == nil {
				unpin()
			}
			failed <- err
		}()
		for s.flights.waiting() == n {
			time.Sleep(time.Millisecond) // poll, because the other goroutine runs in real time
		}
		return cancel, failed
	}
	first, firstErr := ask()
	second, secondErr := ask()
	<-asked // a request is now in progress
	first()
	if err := <-firstErr; err == nil || len(ended) > 0 {
		t.Errorf("the first caller got %v and the download was aborted %d times, want an error and no abort",
			err, len(ended))
	}
	second()
	if err := <-secondErr; err == nil {
		t.Error("the second caller was not cancelled")
	}
	<-ended
	close(wait)
	s.mustPull(t, Request{Name: full})
}

func TestGCSettingsAreParsed(t *testing.T) {
	file := filepath.Join(t.TempDir(), "gc.json")
	body := `{"image_disk_headroom":0.2,"image_disk_watch_interval":{"nanoseconds":60000000000},"image_max_age":{"nanoseconds":1},
		"excluded_images":[{"type":"DOCKER","docker":{"name":"busybox"}}]}`
	if err := os.WriteFile(file, []byte(body), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{body, file} {
		gc, err := ParseGC(text)
		if err != nil || gc.Headroom != 0.2 || gc.Interval != time.Minute || gc.MaxAge != 1 || !slices.Equal(gc.Excluded, []string{"busybox"}) {
			t.Errorf("%+v, %v", gc, err)
		}
	}
	for text, want := range map[string]string{
		`{"image_disk_headroom":2}`: "image_disk_headroom 2", `{"x":1}`: `"x"`, "/no/such": "no such file", `{"excluded_images":[{}]}`: "docker.name",
		`{"image_max_age":{"nanoseconds":-1}}`: "negative",
	} {
		if _, err := ParseGC(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
	for text, want := range map[string]string{"ftp://x": "neither http", "https://a?b": "not a valid registry", "/no/such": "no such file", "/etc/passwd": "not a directory"} {
		if _, err := parseOrigin(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("docker_registry %s: %v", text, err)
		}
	}
}
