package image

import (
	"fmt"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/isolate/egress"
	"muster/isolate/isolatetest/registry"
)

// mislabeledLayer has the diff ID of another layer.
type mislabeledLayer struct {
	v1.Layer
	other v1.Layer
}

func (l mislabeledLayer) DiffID() (v1.Hash, error) { return l.other.DiffID() }

func TestTenantReusesOnlyLayersThatItsImageContains(t *testing.T) {
	s, private, own := open(t, Config{}), text(t, "key", "private"), registry.New(t)
	s.mustPull(t, Request{Name: registry.New(t).Push("bank:1", registry.Image(t, v1.Config{}, private))})
	pull := func(name string, l v1.Layer) error {
		ctx := egress.NewContext(t.Context(), &egress.Policy{Group: "/shop"})
		_, err := s.Pull(ctx, Request{Name: own.Push(name, registry.Image(t, v1.Config{}, l))})
		return err
	}
	if err := pull("shop:1", mislabeledLayer{text(t, "a", "0"), private}); !strings.Contains(fmt.Sprint(err), "diff ID") {
		t.Errorf("layer with another's diff ID: got %v, want it rejected", err)
	}
	if err := pull("shop:2", private); err != nil {
		t.Errorf("layer with the same content: %v", err)
	}
}

func TestAdminPullVerifiesLayersInClusterWithTenants(t *testing.T) {
	s, private := openNextTo(t, &neighbor{Store: open(t, Config{}), tenants: true}), text(t, "key", "private")
	s.mustPull(t, Request{Name: registry.New(t).Push("bank:1", registry.Image(t, v1.Config{}, private))})
	mislabeled := registry.Image(t, v1.Config{}, mislabeledLayer{text(t, "a", "0"), private})
	s.expectPullError(t, Request{Name: registry.New(t).Push("shop:1", mislabeled)}, "diff ID")
}

func TestOfflinePullReusesLayersOfImageCachedAtSite(t *testing.T) {
	r, down := failable(t)
	img, holder := registry.Image(t, v1.Config{}, text(t, "a", "base")), &neighbor{Store: open(t, Config{})}
	s, base, full := openNextTo(t, holder), registry.New(t).Push("base:1", img), r.Push("shop:1", img)
	s.mustPull(t, Request{Name: base})
	holder.mustPull(t, Request{Name: base})
	holder.mustPull(t, Request{Name: full}) // reuses the layer, so no node has this registry's blob
	holder.tenants = true
	down.Store(true)
	s.mustPull(t, Request{Name: full})
}

func TestTenantCannotUseAChainIDAsDiffID(t *testing.T) {
	s, private := open(t, Config{}), text(t, "key", "private")
	bank := registry.Image(t, v1.Config{}, text(t, "a", "base"), private)
	chains := s.mustPull(t, Request{Name: registry.New(t).Push("bank:1", bank)}).Layers
	diff, err := private.DiffID()
	if err != nil {
		t.Fatal(err)
	}
	forged := registry.Image(t, v1.Config{}, registry.LayerOf(t, []byte(chains[0]+" "+diff.String())))
	ctx := egress.NewContext(t.Context(), &egress.Policy{Group: "/shop"})
	img, err := s.Pull(ctx, Request{Name: registry.New(t).Push("shop:1", forged)})
	if !strings.Contains(fmt.Sprint(err), "not a tar archive") {
		t.Errorf("got %+v, %v, want no access to the layer %s", img, err, chains[1])
	}
}
