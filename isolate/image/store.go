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
	"muster/isolate/beneath"
	"muster/isolate/durable"
)

// Image is one whose layers are all there.
type Image struct {
	ID     string    // digest of its configuration
	Layers []string  // chain IDs, lowest first
	Sizes  []int64   // of the layers, in bytes
	Run    Run       // what it says of its command
	Made   time.Time // as its maker says
	Used   time.Time // when a container last asked for it
}

// Run is how an image wants to be run.
type Run struct {
	Entrypoint, Cmd, Env []string
	Dir, User            string
	StopSignal           string   // "" is SIGTERM
	Volumes              []string `json:",omitempty"` // directories that can be written to where the rest cannot
}

// named is what a name stood for when its registry was last asked.
type named struct {
	Image    string // its ID
	Manifest string // digest
}

// catalog is what a store knows, as it is written to disk.
type catalog struct {
	Images map[string]*Image
	Names  map[string]named
	// Retained holds the IDs of the images that each service or job used last, by isolate.Spec.Workload. They are
	// evicted last: the next start needs them, and their registry may be unreachable then.
	Retained map[string][]string `json:",omitempty"`
}

// use is what a container has of the store.
type use struct {
	Images []string // IDs: of its root first, then of its volumes
}

// Store keeps images. All its methods may be called by many goroutines, and its
// directory may be found in any state that a killed process can leave.
//
//	catalog.json        images and names
//	layers/CHAIN/       layer.json, fs/: whole, or not there
//	containers/ID/      use.json, scratch/N/
//	part/               what is being fetched; emptied at start
type Store struct {
	cfg      Config
	origin   origin
	accounts atomic.Pointer[credentials]
	helpers  atomic.Pointer[helpers]
	wire     *wire
	log      *slog.Logger
	observe  func(took time.Duration) // nil: see OnPull
	unpacks  keyed                    // by chain ID
	clearing keyed                    // one removes images at a time, by key "": the others may find room enough then
	flights  flights
	removals sync.WaitGroup // of what containers have left
	removing sync.Mutex     // held by the one at work
	closed   atomic.Bool

	mu      sync.Mutex
	catalog catalog
	uses    map[isolate.ID]use
	pinned  map[string]int // image and chain IDs that are about to be used
}

// OnPull has observe told of how long each image took to come here. It is called before the first does.
func (s *Store) OnPull(observe func(took time.Duration)) { s.observe = observe }

// Open returns the store of cfg.Dir, and finishes what an earlier one was at.
func Open(cfg Config, log *slog.Logger) (*Store, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	cfg.Stall = cmp.Or(cfg.Stall, time.Minute)
	s := &Store{cfg: cfg, log: log, uses: map[isolate.ID]use{}, pinned: map[string]int{},
		catalog: catalog{Images: map[string]*Image{}, Names: map[string]named{}, Retained: map[string][]string{}}}
	var err error
	if s.cfg.GC, err = cfg.GC.withDefaults(); err != nil {
		return nil, err
	}
	if s.origin, err = parseOrigin(cfg.Registry); err != nil {
		return nil, err
	}
	if err := s.readAccounts(); err != nil {
		return nil, fmt.Errorf("%w: docker_config: %w", ErrConfig, err)
	}
	insecure := cfg.Insecure
	if s.origin.insecure {
		insecure = append(slices.Clone(insecure), s.origin.registry)
	}
	s.wire = newWire(insecure, cfg.Stall)
	if err := s.load(); err != nil {
		return nil, fmt.Errorf("images: %w", err)
	}
	return s, nil
}

// Close lets go of connections, and ends removals.
func (s *Store) Close() {
	s.closed.Store(true)
	s.removals.Wait()
	s.wire.close()
}

func (s *Store) path(elem ...string) string {
	return filepath.Join(append([]string{s.cfg.Dir}, elem...)...)
}

// load reads what there is, and removes what is half.
func (s *Store) load() error {
	if err := os.MkdirAll(s.cfg.Dir, 0o700); err != nil {
		return err
	}
	if err := beneath.Remove(s.cfg.Dir, s.path("part")); err != nil {
		s.log.Warn("what an earlier daemon was at is not all removed", "err", err) // by new names it is in nobody's way
	}
	for _, dir := range []string{"layers", "containers", "part"} {
		if err := os.MkdirAll(s.path(dir), 0o700); err != nil {
			return err
		}
	}
	if err := readJSON(s.path("catalog.json"), &s.catalog); err != nil {
		return err
	}
	for id, img := range s.catalog.Images {
		for _, chain := range img.Layers {
			if ok, err := s.hasLayer(chain); err != nil {
				return err
			} else if !ok {
				s.log.Warn("image is forgotten: a layer of it is gone", "image", id, "layer", chain)
				s.forget(id)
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

// containers are those with a directory here.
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

// forget takes an image out of the catalog, with its names.
func (s *Store) forget(id string) {
	delete(s.catalog.Images, id)
	maps.DeleteFunc(s.catalog.Names, func(_ string, n named) bool { return n.Image == id })
	maps.DeleteFunc(s.catalog.Retained, func(_ string, ids []string) bool {
		return !slices.ContainsFunc(ids, func(id string) bool { return s.catalog.Images[id] != nil })
	})
}

// change changes the catalog and writes it. What cannot be written is not changed.
func (s *Store) change(how func(*catalog)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := catalog{Images: maps.Clone(s.catalog.Images), Names: maps.Clone(s.catalog.Names)}
	old.Retained = maps.Clone(s.catalog.Retained)
	how(&s.catalog)
	err := writeJSON(s.path("catalog.json"), s.catalog)
	if err != nil {
		s.catalog = old
		return fmt.Errorf("images: %w", err)
	}
	return nil
}

// pin keeps images or layers from being removed until the returned function is called.
func (s *Store) pin(ids ...string) (unpin func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hold(ids...)
}

// hold is pin, with mu held.
func (s *Store) hold(ids ...string) (unpin func()) {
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

// cached returns what a name stood for when it was last asked for, pinned; or nil.
func (s *Store) cached(key string) (img *Image, manifest string, unpin func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.catalog.Names[key]
	img = s.catalog.Images[n.Image]
	if img == nil {
		return nil, "", func() {}
	}
	return img, n.Manifest, s.hold(img.ID)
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

// writeJSON replaces a file as a whole, on disk when it returns.
func writeJSON(path string, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return durable.WriteFile(path, body, 0o600)
}
