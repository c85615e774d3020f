package image

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/isolate/isolatetest"
	"muster/isolate/isolatetest/registry"
)

func TestDownloadThatCannotFitWaitsForMoreSpace(t *testing.T) {
	random := make([]byte, 3<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random) // never fails
	var small []registry.File
	for n := range 1200 {
		small = append(small, registry.File{Name: fmt.Sprint(n), Body: "x"})
	}
	for name, c := range map[string]struct {
		layer     v1.Layer
		downloads int
	}{
		"only the blob fits": {text(t, "a", string(random)), 0},
		"large file":         {text(t, "a", string(make([]byte, 6<<20))), 1},
		"small files":        {registry.Layer(t, small...), 1},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			isolatetest.SmallDisk(t, dir, "size=12m")
			filler := filepath.Join(dir, "filler")
			if err := os.WriteFile(filler, make([]byte, 8<<20), 0o600); err != nil {
				t.Fatal(err)
			}
			r, s := registry.New(t), open(t, Config{Dir: filepath.Join(dir, "images")})
			base := text(t, "base", string(make([]byte, 1<<20)))
			request := Request{Name: r.Push("big:1", registry.Image(t, v1.Config{}, base, c.layer))}
			for range 3 {
				s.expectPullError(t, request, "waits for more free space")
				if err := s.Prune(t.Context(), nil); err != nil { // as the agent does when the disk is full
					t.Fatal(err)
				}
				s = open(t, Config{Dir: s.cfg.Dir}) // the daemon restarts
			}
			digest, err := c.layer.Digest()
			if n := r.Requests(digest.String()); err != nil || n != c.downloads {
				t.Errorf("the layer was downloaded %d times, want %d (%v)", n, c.downloads, err)
			}
			if err := os.Remove(filler); err != nil {
				t.Fatal(err)
			}
			s.mustPull(t, request)
		})
	}
}
