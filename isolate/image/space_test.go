package image

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/isolate/image/blob"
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

func TestUnverifiedLayerDataEvictsNoImage(t *testing.T) {
	dir := t.TempDir()
	isolatetest.SmallDisk(t, dir, "size=12m")
	cached := registry.New(t).Push("cached:1", registry.Image(t, v1.Config{}, text(t, "a", string(make([]byte, 6<<20)))))
	s := open(t, Config{Dir: dir})
	s.mustPull(t, Request{Name: cached})
	wrong, err := text(t, "b", string(make([]byte, 8<<20))).Compressed()
	if err != nil {
		t.Fatal(err)
	}
	data, err := io.ReadAll(wrong)
	if err != nil {
		t.Fatal(err)
	}
	ref := blob.Ref{Scope: blob.PushedScope, Digest: fmt.Sprintf("sha256:%064d", 1), Size: 100 << 10}
	p := &pull{store: s, source: &sourceImage{remote: true}, blobs: []blob.Ref{2: ref},
		chains: []string{ref.Digest}, diffs: make([]v1.Hash, 1)}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour) // expires once unpack waits for more data
		defer cancel()
		download := layerDownload{started: make(chan struct{})}
		close(download.started)
		err := s.blobs.Fetch(ctx, ref, func(d *blob.Download) error {
			return errors.Join(d.Append(ctx, bytes.NewReader(data)), p.unpack(ctx, 0, download))
		})
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want a timeout", err)
		}
	})
	if len(s.List()) != 1 {
		t.Error("the cached image was evicted")
	}
	if _, err := p.findSpareSpace(t.Context(), 5<<20); err == nil {
		t.Error("unverified data may use the headroom")
	}
}
