package image

import (
	"errors"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/isolate/egress"
	"muster/isolate/isolatetest/registry"
)

func TestGroupNeedsCredentialsForCachedPrivateImage(t *testing.T) {
	const shop, bank = "marathon/web.shop/web.shop", "metronome/bank.job/bank.job"
	r, down := failable(t)
	s, full := open(t, Config{}), r.Push("private:1", registry.Image(t, v1.Config{}, text(t, "secret", "1")))
	r.RequireAuth("ann:s3cret")
	ann := []byte(registry.DockerConfig(r.Host, "ann:s3cret"))
	img := s.mustPull(t, Request{Name: full, Auth: ann, Workload: shop})
	if err := s.recordUse("c", shop, ids(img)); err != nil {
		t.Fatal(err)
	}
	s.expectPullError(t, Request{Name: full, Workload: bank}, "401")
	for group, want := range map[string]bool{"/shop": true, "/bank": false, "/shop/sub": false} {
		if _, err := s.Describe(egress.NewContext(t.Context(), &egress.Policy{Group: group}), full, false); (err == nil) != want {
			t.Errorf("inspection by %s: got error %v, want allowed=%v", group, err, want)
		}
	}

	r.RequireAuth("")
	down.Store(true)
	s.expectPullError(t, Request{Name: full, Workload: bank}, "501")
	s.mustPull(t, Request{Name: full, Workload: bank, Auth: ann})
	s.mustPull(t, Request{Name: full, Workload: shop})
	s.mustPull(t, Request{Name: full})
}

func TestPushedImageIsNotUsedForItsNameInTheDefaultRegistry(t *testing.T) {
	r, holder := registry.New(t), &neighbor{Store: open(t, Config{})}
	full := r.Push("shop/app:1", registry.Image(t, v1.Config{User: "registry"}, text(t, "a", "0")))
	s, offline := open(t, Config{Registry: "http://" + r.Host}), open(t, Config{Registry: "http://" + r.Host})
	s.SetCluster(holder)
	offline.SetCluster(&neighbor{Store: s, err: errors.New("no leader")})
	holder.pushed, _ = holder.storePushed(t, registry.Image(t, v1.Config{User: "pushed"}, text(t, "a", "1")))
	s.mustPull(t, Request{Name: "shop/app:1"})
	holder.pushed = nil
	if got := offline.mustPull(t, Request{Name: full, Workload: "marathon/a.bank/a.bank"}).Run.User; got != "registry" {
		t.Errorf("another group got the %s image from a neighbor", got)
	}
	if got := s.mustPull(t, Request{Name: full}).Run.User; got != "registry" {
		t.Errorf("an admin's task got the %s image from the cache", got)
	}
}
