package image

import (
	"slices"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/isolate/isolatetest/registry"
)

func TestDescribeUsesCacheUnlessTagIsResolved(t *testing.T) {
	r, down := failable(t)
	push := func(check string) string {
		config := v1.Config{Healthcheck: &v1.HealthConfig{Test: []string{"CMD", check}}}
		config.ExposedPorts, config.Cmd = map[string]struct{}{"5432/tcp": {}}, []string{"postgres"}
		return r.Push("app:1", registry.Image(t, config, text(t, "a", "1")))
	}
	s, name := open(t, Config{}), push("old")
	expect := func(resolve bool, check string, stale bool) {
		t.Helper()
		got, err := s.Describe(t.Context(), name, resolve)
		if err != nil || got.Defaults == nil || got.Defaults.HealthCheck.Test[1] != check || (got.ResolveError != "") != stale {
			t.Fatalf("got %+v, %v; want the check %q", got, err, check)
		}
		if d := got.Defaults; !slices.Equal(d.Ports, []string{"5432/tcp"}) || !slices.Equal(d.Command, []string{"postgres"}) {
			t.Fatalf("got the ports %q and the command %q", d.Ports, d.Command)
		}
	}
	img := s.mustPull(t, Request{Name: name})
	push("new")
	expect(false, "old", false)
	expect(true, "new", false)
	down.Store(true)
	expect(true, "old", true)
	s.catalog.Images[img.ID].Defaults.Ports = nil // as 0.7.0 has stored it
	expect(false, "old", false)
	s.catalog.Images[img.ID].Defaults = nil // as an earlier release has stored it
	expect(false, "old", false)
}
