package image

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/isolate/egress"
	"muster/isolate/isolatetest/registry"
)

func TestPullHasTheRightsOfItsTask(t *testing.T) {
	name := registry.New(t).Push("app:1", registry.Image(t, v1.Config{Cmd: []string{"/a"}}, text(t, "a", "0")))
	spec := container(t, mesosImage(name))
	spec.Egress = &egress.Policy{Group: "/a", DenyLocal: true}
	holder := &neighbor{Store: open(t, Config{})}
	holder.mustPull(t, Request{Name: name})
	stores := map[string]*Store{"registry": open(t, Config{}), "cache": holder.Store, "site": openNextTo(t, holder)}
	for source, s := range stores {
		for _, err := range []error{s.Prefetch(t.Context(), spec), s.Step().Prepare(t.Context(), spec)} {
			if !errors.Is(err, egress.ErrDenied) {
				t.Errorf("pull from the %s: got %v, want it denied", source, err)
			}
		}
	}
	spec.Egress.Listed = func(netip.AddrPort) bool { return false } // does not apply to images
	host, _, _ := strings.Cut(name, "/")
	if err := open(t, Config{Insecure: []string{host}}).Prefetch(t.Context(), spec); err != nil {
		t.Errorf("pull from a registry in the node's settings: %v", err)
	}
}
