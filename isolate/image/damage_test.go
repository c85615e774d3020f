package image

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/isolate/isolatetest/registry"
)

func TestDamagedLayerIsUnpackedAgainButKeptWhileMounted(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	request := Request{Name: r.Push("a:1", registry.Image(t, v1.Config{}, text(t, "a", "base"), text(t, "b", "good")))}
	img := s.mustPull(t, request)
	file := filepath.Join(s.layerPaths(img.Layers)[0], "b")
	if err := errors.Join(s.recordUse("c", "", []string{img.ID}), os.WriteFile(file, []byte("food"), 0)); err != nil {
		t.Fatal(err)
	}
	for range failuresBeforeVerify {
		s.RecordFailure("c")
	}
	s.removals.Wait()
	s.mustPull(t, request)
	if got, err := os.ReadFile(file); string(got) != "good" {
		t.Errorf("the file has %q, %v", got, err)
	}
	s = open(t, s.cfg)
	for _, want := range []int{1, 0} {
		if err := s.Prune(t.Context(), nil); err != nil || strings.Count(s.files(t), "layers/damaged-") != want {
			t.Errorf("want %d damaged layers, got %s, %v", want, s.files(t), err)
		}
		if err := s.releaseContainer("c"); err != nil {
			t.Fatal(err)
		}
	}
}
