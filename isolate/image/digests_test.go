package image

import (
	"errors"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"

	"muster/isolate"
	"muster/isolate/image/format"
	"muster/isolate/isolatetest/registry"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

func (s *Store) mustResolve(t *testing.T, name string) TagDigests {
	t.Helper()
	d, err := s.ResolveTag(t.Context(), &isolate.Spec{Workload: "marathon/web.shop/web.shop", Container: &mesos.ContainerInfo{
		Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{Image: &name},
	}})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func (s *Store) pinnedRequest(t *testing.T, name string) Request {
	d := s.mustResolve(t, name)
	return Request{Name: name, Pin: tasklabel.ImagePin{Name: name, Digest: d.Current, Repository: d.Repository}}
}

func imageVersion(t *testing.T, v string) v1.Image {
	return registry.Image(t, v1.Config{User: v}, text(t, "version", v))
}

func (s *Store) expectVersion(t *testing.T, r Request, want string) {
	t.Helper()
	if got := s.mustPull(t, r).Run.User; got != want {
		t.Errorf("got version %s, want %s", got, want)
	}
}

func TestPinnedDigestOutlivesItsTag(t *testing.T) {
	r, down := failable(t)
	s, stale, tag := open(t, Config{}), open(t, Config{}), r.Push("app:prod", imageVersion(t, "1"))
	first := s.pinnedRequest(t, tag)
	stale.mustPull(t, Request{Name: tag})
	second := s.pinnedRequest(t, r.Push("app:prod", imageVersion(t, "2")))
	s.expectVersion(t, first, "1")
	s.expectVersion(t, second, "2")

	down.Store(true)
	s.expectVersion(t, first, "1")
	stale.expectVersion(t, first, "1")
	stale.expectPullError(t, second, "501")
	openNextTo(t, &neighbor{Store: s}).expectVersion(t, second, "2")
	openNextTo(t, &neighbor{Store: stale}).expectPullError(t, second, "501")
	if d := stale.mustResolve(t, tag); d.Cached != first.Pin.Digest || d.Current != "" || d.Error == "" {
		t.Errorf("ResolveTag() = %+v, want the cached digest and an error", d)
	}
	if _, err := s.Remove(t.Context(), tag); err != nil || len(s.List()) > 0 {
		t.Errorf("Remove() = %v, and left %v", err, s.List())
	}
}

func TestFailedRemovalKeepsAllDigests(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	tag := r.Push("app:prod", imageVersion(t, "1"))
	s.mustPull(t, s.pinnedRequest(t, tag))
	used := s.mustPull(t, s.pinnedRequest(t, r.Push("app:prod", imageVersion(t, "2"))))
	if err := s.recordUse("c", "", ids(used)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Remove(t.Context(), tag); !errors.Is(err, ErrInUse) || len(s.List()) != 2 {
		t.Errorf("Remove() = %v, and left %v", err, s.List())
	}
}

func TestTagResolvesToItsIndex(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	var index v1.ImageIndex = empty.Index
	for _, p := range []v1.Platform{{OS: "linux", Architecture: "s390x"}, format.Platform} {
		index = mutate.AppendManifests(index, mutate.IndexAddendum{
			Add: imageVersion(t, p.Architecture), Platform: &p,
		})
		got := s.mustResolve(t, r.PushIndex("app:1", index))
		if want, err := index.Digest(); err != nil || got.Current != want.String() {
			t.Errorf("ResolveTag() = %+v, want %v (%v)", got, want, err)
		}
	}
	s.expectVersion(t, s.pinnedRequest(t, r.Host+"/app:1"), format.Platform.Architecture)
}

func TestOnlyAnotherMirrorMayLackThePinnedDigest(t *testing.T) {
	r := registry.New(t)
	r.Push("library/app:1", imageVersion(t, "1"))
	s := open(t, Config{Registry: "http://" + r.Host})
	request := s.pinnedRequest(t, "app:1")
	request.Pin.Digest = "sha256:" + strings.Repeat("0", 64)
	s.expectPullError(t, request, "restart --pull")
	request.Pin.Repository = "registry.invalid/library/app"
	s.expectVersion(t, request, "1")
}

func TestPinGivesNoAccessToAnotherGroupsImage(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	request := s.pinnedRequest(t, r.Push("private:1", imageVersion(t, "1")))
	r.RequireAuth("ann:a")
	s.mustPull(t, Request{Name: request.Name, Auth: []byte(registry.DockerConfig(r.Host, "ann:a"))})
	if d := s.mustResolve(t, request.Name); d.Cached != "" || d.Current != "" {
		t.Errorf("ResolveTag() = %+v, want no digest", d)
	}
	request.Workload = "marathon/web.shop/web.shop"
	s.expectPullError(t, request, "401")
}

func TestPinnedImageListsItsTagAfterTheOlderOneIsEvicted(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	old := s.mustPull(t, s.pinnedRequest(t, r.Push("app:prod", imageVersion(t, "1"))))
	tag := r.Push("app:prod", imageVersion(t, "2"))
	s.mustPull(t, s.pinnedRequest(t, tag))
	if s.dropImage(old.ID); !slices.Contains(s.List()[0].Names, tag) {
		t.Errorf("List() = %v, want the name %s", s.List(), tag)
	}
}
