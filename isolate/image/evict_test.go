package image

import (
	"crypto/rand"
	"errors"
	"path/filepath"
	"slices"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/isolate"
	"muster/isolate/image/blob"
	"muster/isolate/isolatetest"
	"muster/isolate/isolatetest/registry"
	"muster/offers/mesos"
	"muster/offers/resource"
)

func never() bool { return false }

// randomLayer returns a layer that takes 1 MiB as a blob, and 1 MiB when it is unpacked.
func randomLayer(t *testing.T, name string) v1.Layer {
	data := make([]byte, 1<<20)
	rand.Read(data)
	return text(t, name, string(data))
}

func TestUnusedBytesAreThoseThatEvictionFrees(t *testing.T) {
	dir := t.TempDir()
	isolatetest.SmallDisk(t, dir, "size=32m")
	r := registry.New(t)
	s := open(t, Config{Dir: filepath.Join(dir, "images"), GC: GC{Excluded: []string{r.Host + "/excluded:1"}}})
	base := randomLayer(t, "base")
	push := func(name string) string {
		return r.Push(name+":1", registry.Image(t, v1.Config{User: name}, base, randomLayer(t, name)))
	}
	add := func(name string) *Image { return s.mustPull(t, Request{Name: push(name)}) }
	running, retained, excluded, held := add("running"), add("retained"), add("excluded"), add("held")
	add("old")
	next := push("next")
	source, err := s.openSource(t.Context(), s.catalog.Names[r.Host+"/held:1"].Source)
	if err != nil {
		t.Fatal(err)
	}
	p := &pull{source: source}
	_, err = p.readConfig(checkPlatform)
	err = errors.Join(err, s.SetHeldBlobs(p.blobs), s.recordUse("a", "", ids(running)),
		s.recordUse("b", "job", ids(retained)), s.releaseContainer("b"),
		s.Prefetch(t.Context(), &isolate.Spec{Workload: "web", Container: &mesos.ContainerInfo{
			Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{Image: &next},
		}}))
	if err != nil {
		t.Fatal(err)
	}
	free := func() int64 {
		left, err := s.availableSpace()
		if err != nil {
			t.Fatal(err)
		}
		return left.bytes
	}
	// Both copies of the old image's own layer, and the unpacked layer of the held one.
	before, unused := free(), s.UnusedBytes()
	if unused>>20 != 3 {
		t.Errorf("UnusedBytes() = %d, want 3 MiB", unused)
	}
	err = s.Evict(t.Context(), func() bool { return free()-before >= 3<<20 })
	if freed := free() - before; err != nil || freed>>20 != 3 || s.UnusedBytes() != 0 {
		t.Errorf("Evict freed %d bytes and left %d unused (error %v), want 3 MiB and none", freed, s.UnusedBytes(), err)
	}
	want := ids(running, retained, excluded, s.mustPull(t, Request{Name: next}))
	if err := s.Evict(t.Context(), never); err != nil || !slices.Equal(s.ids(t), want) {
		t.Errorf("remaining images are %v (error %v), want %v", s.ids(t), err, want)
	}
	if slices.ContainsFunc(p.blobs, func(r blob.Ref) bool { return !s.blobs.Has(r.Key()) }) {
		t.Errorf("a held blob of %s was evicted", held.ID)
	}
}

func TestUnusedImagesYieldToADiskAllocation(t *testing.T) {
	dir := t.TempDir()
	isolatetest.SmallDisk(t, dir, "size=8m")
	r, s := registry.New(t), open(t, Config{Dir: filepath.Join(dir, "images")})
	s.mustPull(t, Request{Name: r.Push("old:1", registry.Image(t, v1.Config{}, randomLayer(t, "old")))})
	for _, c := range []struct {
		disk   string
		images int
	}{{"disk:5", 1}, {"disk:9", 1}, {"disk:7", 0}} {
		allocated, err := resource.Parse(c.disk)
		if err == nil {
			err = s.Step().Prepare(t.Context(), &isolate.Spec{ID: "c", Resources: allocated})
		}
		if err != nil || len(s.ids(t)) != c.images {
			t.Errorf("%s: %d images remain (error %v), want %d", c.disk, len(s.ids(t)), err, c.images)
		}
	}
}

func TestImageThatIsPulledInAdvanceIsRetainedAfterARestart(t *testing.T) {
	r, cfg := registry.New(t), Config{Dir: filepath.Join(t.TempDir(), "images")}
	s, name := open(t, cfg), r.Push("db:1", registry.Image(t, v1.Config{}, text(t, "db", "1")))
	if err := s.Prefetch(t.Context(), &isolate.Spec{Workload: "db", Container: &mesos.ContainerInfo{
		Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{Image: &name},
	}}); err != nil {
		t.Fatal(err)
	}
	s.Close()
	s = open(t, cfg)
	if err := s.Evict(t.Context(), never); err != nil || len(s.ids(t)) != 1 {
		t.Errorf("remaining images are %v (error %v), want the prefetched one", s.ids(t), err)
	}
}
