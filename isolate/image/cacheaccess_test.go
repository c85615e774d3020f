package image

import (
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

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

	r.RequireAuth("")
	down.Store(true)
	s.expectPullError(t, Request{Name: full, Workload: bank}, "501")
	s.mustPull(t, Request{Name: full, Workload: bank, Auth: ann})
	s.mustPull(t, Request{Name: full, Workload: shop})
	s.mustPull(t, Request{Name: full})
}
