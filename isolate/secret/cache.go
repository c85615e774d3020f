package secret

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"muster/isolate"
	"muster/isolate/lib/durable"
)

// Fetch downloads the files of a granted version from the leader.
type Fetch func(ctx context.Context, g Grant) ([]isolate.File, error)

// Cache stores the cluster secrets and configs of a node's containers, so that the containers can be restarted without
// a leader. Each container has a directory with a manifest and one encrypted file per version. Containers that use the
// same version share its file through hard links, so the file disappears with the last of them.
type Cache struct {
	dir   string
	aead  cipher.AEAD
	fetch Fetch

	acquiring sync.Map // by Grant.ID, a channel that is closed when the version is unlocked
	// manifests holds, by container ID, the manifests that this Cache has written. Each run of a check needs one.
	manifests sync.Map
	dirSynced atomic.Bool // the entry of dir in its parent is durable
}

// manifest records the references of a container, for the containers that are later nested in it.
type manifest struct {
	Grants    []Grant           `json:"grants"`
	Variables map[string]string `json:"variables"` // Grant.ID by the name of the variable
}

const manifestFile = "manifest.json"

// NewCache returns a Cache that stores its files in dir. Connect must be called before a container is prepared.
func NewCache(dir string) *Cache { return &Cache{dir: dir} }

// Connect sets the node's private key, from which the cache derives its encryption key, and the source of versions.
func (c *Cache) Connect(nodeKey []byte, fetch Fetch) error {
	key, err := hkdf.Key(sha256.New, nodeKey, nil, "muster: cache of secrets", 32)
	if err != nil {
		return err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return err
	}
	c.fetch = fetch
	c.aead, err = cipher.NewGCMWithRandomNonce(block)
	return err
}

func (c *Cache) path(container isolate.ID, name string) string {
	return filepath.Join(c.dir, string(container), name)
}

func isFileName(name string) bool {
	return filepath.IsLocal(name) && name != "." && filepath.Base(name) == name
}

// acquire returns a granted version and stores it for a container. It fetches the version only if no container has it.
func (c *Cache) acquire(ctx context.Context, container isolate.ID, g Grant) ([]isolate.File, error) {
	if !isFileName(g.ID) || !isFileName(string(container)) {
		return nil, fmt.Errorf("invalid version ID %q or container ID %q", g.ID, container)
	}
	if files, err := c.read(container, g.ID); err == nil {
		return files, nil
	}
	if err := c.makeDir(container); err != nil {
		return nil, err
	}
	unlock, err := c.lockVersion(ctx, g.ID)
	if err != nil {
		return nil, err
	}
	defer unlock()
	others, err := c.list()
	if err != nil {
		return nil, err
	}
	for _, other := range others {
		// Skip a copy that is missing or damaged, or that has just been removed.
		if files, err := c.read(other, g.ID); err == nil && os.Link(c.path(other, g.ID), c.path(container, g.ID)) == nil {
			return files, nil
		}
	}
	files, err := c.fetch(ctx, g)
	if err != nil {
		return nil, err
	}
	plain, err := json.Marshal(files)
	if err != nil {
		return nil, err
	}
	return files, durable.WriteFile(c.path(container, g.ID), c.aead.Seal(nil, nil, plain, []byte(g.ID)), 0o600)
}

// lockVersion makes the containers that start together wait for the first one's copy, instead of each fetching it.
func (c *Cache) lockVersion(ctx context.Context, id string) (unlock func(), err error) {
	unlocked := make(chan struct{})
	for {
		other, isLocked := c.acquiring.LoadOrStore(id, unlocked)
		if !isLocked {
			return func() {
				c.acquiring.Delete(id)
				close(unlocked)
			}, nil
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-other.(chan struct{}):
		}
	}
}

// read returns a version that is stored for a container.
func (c *Cache) read(container isolate.ID, id string) (files []isolate.File, err error) {
	sealed, err := os.ReadFile(c.path(container, id))
	if err != nil {
		return nil, err
	}
	plain, err := c.aead.Open(nil, nil, sealed, []byte(id))
	if err != nil {
		return nil, fmt.Errorf("decrypt the node's copy: %w", err)
	}
	return files, json.Unmarshal(plain, &files)
}

// writeManifest also makes the container's directory and links durable.
func (c *Cache) writeManifest(container isolate.ID, m manifest) error {
	body, err := json.Marshal(m)
	if err != nil {
		return err
	}
	if err := c.makeDir(container); err != nil {
		return err
	}
	if err := durable.WriteFile(c.path(container, manifestFile), body, 0o600); err != nil {
		return err
	}
	if err := durable.SyncDir(c.dir); err != nil {
		return err
	}
	if !c.dirSynced.Load() {
		if err := durable.SyncDir(filepath.Dir(c.dir)); err != nil {
			return err
		}
		c.dirSynced.Store(true)
	}
	c.manifests.Store(container, m)
	return nil
}

// makeDir creates a container's directory, unless it exists.
func (c *Cache) makeDir(container isolate.ID) error {
	err := os.Mkdir(c.path(container, ""), 0o700)
	if errors.Is(err, fs.ErrNotExist) {
		c.dirSynced.Store(false)
		return os.MkdirAll(c.path(container, ""), 0o700)
	}
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

// readManifest returns an empty manifest for a container that has no grants.
func (c *Cache) readManifest(container isolate.ID) (m manifest, err error) {
	if written, ok := c.manifests.Load(container); ok {
		m = written.(manifest)
		m.Variables = maps.Clone(m.Variables) // the caller adds its own
		return m, nil
	}
	body, err := os.ReadFile(c.path(container, manifestFile))
	if errors.Is(err, fs.ErrNotExist) {
		return m, nil
	}
	if err != nil {
		return m, err
	}
	return m, json.Unmarshal(body, &m)
}

func (c *Cache) remove(container isolate.ID) error {
	if !isFileName(string(container)) {
		return nil
	}
	c.manifests.Delete(container)
	return os.RemoveAll(c.path(container, ""))
}

func (c *Cache) list() (containers []isolate.ID, err error) {
	entries, err := os.ReadDir(c.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		containers = append(containers, isolate.ID(e.Name()))
	}
	return containers, err
}
