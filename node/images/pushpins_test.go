package images

import (
	"encoding/json"
	"io"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/isolate/image"
	"muster/isolate/image/blob"
	"muster/isolate/image/format"
	"muster/isolate/isolatetest"
)

// beginPush makes img the image of the following requests, and sends the first request of a push by the group /shop.
func (c *pushCluster) beginPush(img v1.Image) {
	c.refs = mustGet(format.BlobsOf(img, blob.PushedScope))
	c.data = [][]byte{mustGet(img.RawManifest()), mustGet(img.RawConfigFile())}
	for _, layer := range mustGet(img.Layers()) {
		c.data = append(c.data, mustGet(io.ReadAll(mustGet(layer.Compressed()))))
	}
	c.call(c.planUpload, "/shop", 0, 0, mustGet(json.Marshal(c.refs)))
}

// newFullCluster returns a node with a disk of 12 MiB, of which an unused image occupies 6 MiB.
func newFullCluster(t *testing.T) (*pushCluster, *image.Store) {
	dir, archives := t.TempDir(), t.TempDir()
	isolatetest.SmallDisk(t, dir, "size=12m")
	unused := mustGet(random.Image(6<<20, 1))
	if err := tarball.WriteToFile(filepath.Join(archives, "old:1.tar"), mustGet(name.NewTag("old:1")), unused); err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	store := mustGet(image.Open(image.Config{Dir: dir, Registry: archives}, log))
	t.Cleanup(func() { store.Close() })
	mustGet(store.Pull(t.Context(), image.Request{Name: "old:1"}))

	c := newPushCluster(t)
	c.cfg.Cache = store
	c.holder = NewHolder(store, nil, log)
	return c, store
}

func TestPushEvictsUnusedImagesInsteadOfItsOwnBlobs(t *testing.T) {
	c, store := newFullCluster(t)
	c.beginPush(mustGet(random.Image(4<<20, 2)))
	c.uploadAll("/shop")
	c.expectPublish("/shop", "")
	if cached := store.List(); len(cached) > 0 || len(c.pushes.pushes) > 0 {
		t.Errorf("the images %v are still cached, and %d pushes are pinned", cached, len(c.pushes.pushes))
	}
}

func TestPushThatCannotFitReportsTheFullDisk(t *testing.T) {
	c, store := newFullCluster(t)
	c.beginPush(mustGet(random.Image(7<<20, 2)))
	var response string
	for n, data := range c.data {
		response = c.call(c.uploadChunk, "/shop", n, 0, data)
	}
	if !strings.Contains(response, "is full") {
		t.Errorf("got %s, want a full disk", response)
	}
	if err := store.EnsureFreeSpace(t.Context(), 10<<20); err != nil {
		t.Errorf("the failed push cannot be evicted: %v", err)
	}
}

func TestPushKeepsItsBlobsUntilItIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPushCluster(t)
		manifestSurvives := func(idle time.Duration) bool {
			time.Sleep(idle) // in virtual time
			if err := c.cfg.Cache.Prune(t.Context(), nil); err != nil {
				t.Fatal(err)
			}
			return c.cfg.Cache.Blobs().Has(c.refs[0].Key())
		}
		c.beginPush(mustGet(random.Image(100, 2)))
		for n, data := range c.data {
			c.call(c.uploadChunk, "/shop", n, 0, data)
			if !manifestSurvives(pushIdleTimeout - time.Second) {
				t.Fatalf("the manifest was deleted after blob %d of a slow push", n)
			}
		}
		if manifestSurvives(2 * time.Second) {
			t.Error("the manifest of an abandoned push was kept")
		}
	})
}

func TestNumberOfPinnedPushesIsLimited(t *testing.T) {
	store := mustGet(blob.Open(t.TempDir(), nil))
	var pins pushPins
	for size := range int64(maxPinnedPushes + 1) {
		pins.begin(store, "", []blob.Ref{{Size: size}})
	}
	if n := len(pins.pushes); n != maxPinnedPushes || pins.pushes[0].includes("", blob.Ref{}) {
		t.Errorf("got %d pushes, want the newest %d", n, maxPinnedPushes)
	}
}
