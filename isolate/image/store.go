package image

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/isolate"
	"muster/isolate/image/blob"
	"muster/isolate/image/format"
	"muster/isolate/lib/beneath"
	"muster/isolate/lib/durable"
	"muster/isolate/writable"
)

// Image is a stored image. All of its layers are present.
type Image struct {
	ID     string    // digest of the image's configuration
	Layers []string  // chain IDs, lowest first
	Sizes  []int64   // size of each layer in bytes
	Run    Run       // runtime configuration from the image
	Made   time.Time // creation time recorded in the image
	Used   time.Time // when a container last requested the image

	Defaults *format.Defaults `json:",omitempty"` // if nil or without Ports, they are read from the blobs
}

// Run is the runtime configuration of an image.
type Run struct {
	Entrypoint, Cmd, Env []string
	Dir, User            string
	StopSignal           string   // "" means SIGTERM
	Volumes              []string `json:",omitempty"` // directories that stay writable in a read-only root
}

// nameEntry records what an image name resolved to at the last pull.
type nameEntry struct {
	Image    string // image ID
	Manifest string // digest of the manifest or index

	// These fields let other nodes pull the image from this one. They are empty for an image from a directory.
	Source *Source    `json:",omitempty"`
	Blobs  []blob.Key `json:",omitempty"` // some may have been evicted, or never been downloaded
	Access string     `json:",omitempty"` // see accessProof
}

// catalog is the store's index, as persisted in catalog.json.
type catalog struct {
	Images map[string]*Image
	Names  map[string]nameEntry // by cacheKey
	// Retained holds the IDs of the images that each service or job used last, keyed by isolate.Spec.Workload. These
	// images are evicted last. The service or job needs them for its next start, and the registry may be unreachable by
	// then.
	Retained map[string][]string `json:",omitempty"`
	// RetainedOrder lists keys of Retained, the most recently used last. It may lack some of them.
	RetainedOrder []string `json:",omitempty"`

	Held []blob.Ref `json:",omitempty"` // see Store.SetHeldBlobs

	HeldNames map[string]time.Time `json:",omitempty"` // see Store.SetHeldNames
}

// use lists the images that one container uses.
type use struct {
	Images   []string // image IDs: the root first, then the volumes
	Workload string   `json:",omitempty"`
}

// Store holds images on disk. It is safe for concurrent use, and recovers from a crash at any point. Its directory
// contains:
//
//	catalog.json     images and names
//	space.json       images that did not fit
//	layers/CHAIN/    layer.json, fs/: either complete or absent
//	blobs/           compressed layers, manifests and configurations
//	containers/ID/   use.json, scratch/N/
//	writable/        persistent writable layers that no container uses
//	part/            layers being unpacked or removed; emptied at startup
type Store struct {
	cfg       Config
	origin    origin
	blobs     *blob.Store
	writable  *writable.Layers
	cluster   Cluster // nil if there are no other nodes to ask
	accounts  atomic.Pointer[credentials]
	helpers   atomic.Pointer[helpers]
	transport *registryTransport
	log       *slog.Logger
	observe   func(took time.Duration) // may be nil; see OnPull
	unpacks   keyedMutex               // serializes unpacking, by chain ID and blob
	// evictLock lets only one eviction run at a time, because that eviction may free enough space for all waiting
	// callers. It is always locked with the key "".
	evictLock keyedMutex
	flights   flights
	removals  sync.WaitGroup // background removals of containers' directories, and verifications
	removing  sync.Mutex     // held by the removal in progress
	closed    atomic.Bool

	mu      sync.Mutex
	catalog catalog
	uses    map[isolate.ID]use
	pinned  map[string]int // reference counts of image and chain IDs that are about to be used

	prefetched map[string][]string // image IDs by workload, retained until it uses them; see markPrefetched

	spaceNeeded map[string]spaceNeed // by the digest of each image that has filled the disk; see handleFullDisk

	failures  map[string]failureCount // by image ID
	verifying bool                    // verifyImage is running
}

// WritableLayers returns the writable layers that outlast their containers.
func (s *Store) WritableLayers() *writable.Layers { return s.writable }

// OnPull registers observe to receive the duration of each pull. It must be called before the first pull.
func (s *Store) OnPull(observe func(took time.Duration)) { s.observe = observe }

// Open opens the store in cfg.Dir and cleans up after interrupted operations.
func Open(cfg Config, log *slog.Logger) (*Store, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	cfg.StallTimeout = cmp.Or(cfg.StallTimeout, time.Minute)
	s := &Store{cfg: cfg, log: log, uses: map[isolate.ID]use{}, pinned: map[string]int{},
		spaceNeeded: map[string]spaceNeed{}, writable: writable.New(cfg.Dir), failures: map[string]failureCount{},
		prefetched: map[string][]string{},
		catalog:    catalog{Images: map[string]*Image{}, Names: map[string]nameEntry{}, Retained: map[string][]string{}}}
	var err error
	if s.cfg.GC, err = cfg.GC.withDefaults(); err != nil {
		return nil, err
	}
	if s.origin, err = parseOrigin(cfg.Registry); err != nil {
		return nil, err
	}
	if err := s.loadCredentials(); err != nil {
		return nil, fmt.Errorf("%w: docker_config: %w", ErrConfig, err)
	}
	insecure := cfg.Insecure
	if s.origin.insecure {
		insecure = append(slices.Clone(insecure), s.origin.registry)
	}
	s.transport = newRegistryTransport(insecure, cfg.StallTimeout)
	s.transport.origin = s.origin.registry
	if err := s.load(); err != nil {
		return nil, fmt.Errorf("images: %w", err)
	}
	return s, nil
}

// Close waits for the removal in progress, skips the pending ones and closes idle connections.
func (s *Store) Close() {
	s.closed.Store(true)
	s.removals.Wait()
	s.transport.close()
}

func (s *Store) path(elem ...string) string {
	return filepath.Join(append([]string{s.cfg.Dir}, elem...)...)
}

// load reads the store's state from disk and removes partial files.
func (s *Store) load() error {
	if err := os.MkdirAll(s.cfg.Dir, 0o700); err != nil {
		return err
	}
	if err := beneath.Remove(s.cfg.Dir, s.path("part")); err != nil {
		s.log.Warn("failed to remove partial image downloads", "err", err) // harmless, because new files get unique names
	}
	for _, dir := range []string{"layers", "containers", "part"} {
		if err := os.MkdirAll(s.path(dir), 0o700); err != nil {
			return err
		}
	}
	var err error
	if s.blobs, err = blob.Open(s.path("blobs"), s.EnsureFreeSpace); err != nil {
		return err
	}
	if err := readJSON(s.path("catalog.json"), &s.catalog); err != nil {
		return err
	}
	s.loadSpaceNeeded()
	for id, img := range s.catalog.Images {
		for _, chain := range img.Layers {
			if ok, err := s.hasLayer(chain); err != nil {
				return err
			} else if !ok {
				s.log.Warn("discarding cached image because a layer is missing", "image", id, "layer", chain)
				s.dropImage(id)
				break
			}
		}
	}
	ids, err := s.containers()
	if err != nil {
		return err
	}
	for _, id := range ids {
		var u use
		if err := readJSON(s.path("containers", string(id), "use.json"), &u); err != nil {
			return err
		}
		s.uses[id] = u
	}
	return nil
}

// containers returns the IDs of the containers that have a directory in the store.
func (s *Store) containers() ([]isolate.ID, error) {
	entries, err := os.ReadDir(s.path("containers"))
	if err != nil {
		return nil, err
	}
	var ids []isolate.ID
	for _, e := range entries {
		ids = append(ids, isolate.ID(e.Name()))
	}
	return ids, nil
}

// dropImage removes an image and its names from the catalog.
func (s *Store) dropImage(id string) {
	delete(s.catalog.Images, id)
	delete(s.failures, id)
	maps.DeleteFunc(s.catalog.Names, func(_ string, n nameEntry) bool { return n.Image == id })
	maps.DeleteFunc(s.catalog.Retained, func(_ string, ids []string) bool {
		return !slices.ContainsFunc(ids, func(id string) bool { return s.catalog.Images[id] != nil })
	})
}

// updateCatalog modifies the catalog with the given function, and then writes the catalog to disk. If the write fails,
// the change is rolled back.
func (s *Store) updateCatalog(how func(*catalog)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := catalog{Images: maps.Clone(s.catalog.Images), Names: maps.Clone(s.catalog.Names)}
	old.Retained, old.Held, old.HeldNames = maps.Clone(s.catalog.Retained), s.catalog.Held, s.catalog.HeldNames
	old.RetainedOrder = slices.Clone(s.catalog.RetainedOrder)
	how(&s.catalog)
	err := writeJSON(s.path("catalog.json"), s.catalog)
	if err != nil {
		s.catalog = old
		return fmt.Errorf("images: %w", err)
	}
	return nil
}

// pin protects images or layers from removal until the returned function is called.
func (s *Store) pin(ids ...string) (unpin func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pinLocked(ids...)
}

// pinLocked is like pin, but the caller must hold mu.
func (s *Store) pinLocked(ids ...string) (unpin func()) {
	for _, id := range ids {
		s.pinned[id]++
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, id := range ids {
			if s.pinned[id]--; s.pinned[id] == 0 {
				delete(s.pinned, id)
			}
		}
	}
}

// cached returns and pins the image that a name last resolved to. img is nil if there is none.
func (s *Store) cached(key string) (img *Image, entry nameEntry, unpin func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.catalog.Names[key]
	img = s.catalog.Images[n.Image]
	if img == nil {
		return nil, nameEntry{}, func() {}
	}
	return img, n, s.pinLocked(img.ID)
}

func readJSON(path string, v any) error {
	body, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(body, v); err != nil {
		return fmt.Errorf("decode %s: %w", path, err)
	}
	return nil
}

// writeJSON atomically replaces a file and syncs it to disk.
func writeJSON(path string, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if _, ok := v.(catalog); ok {
		return durable.WriteWithCopy(path, body, 0o600)
	}
	return durable.WriteFile(path, body, 0o600)
}
