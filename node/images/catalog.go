package images

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/isolate/image"
	"muster/isolate/image/blob"
	"muster/isolate/image/format"
	"muster/isolate/lib/backoff"
	"muster/node/feature"
	"muster/node/limits"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// StoreName is the store in the replicated state that has one Image per name.
const StoreName = tenant.ImageStore

const maxBlobs = 130 // 128 layers, the manifest and the configuration

// Image is a pushed image.
type Image struct {
	Name string `json:"name"` // as returned by format.PushedName
	image.Contents
	Pushed  time.Time `json:"pushed"`
	Holders []string  `json:"holders"`           // peer IDs of the nodes that have all blobs
	Pending []string  `json:"pending,omitempty"` // peer IDs of the nodes that are fetching them

	// ShortName means that a user has pushed shop/web:1 as web:1, so the users of /shop select it by that name.
	ShortName bool `json:"short_name,omitempty"`
}

// Digest returns the digest of the image's manifest.
func (i Image) Digest() string { return i.Blobs[0].Digest }

// Repository returns the image's name without its tag.
func (i Image) Repository() string { return i.Name[:max(strings.LastIndexByte(i.Name, ':'), 0)] }

// Source returns what a node needs to pull the image.
func (i Image) Source() *image.Source {
	return &image.Source{Manifest: i.Blobs[0], Digest: i.Digest(), Resolved: i.Pushed, Holders: i.Holders, Blobs: i.Blobs}
}

func (i Image) isAssignedTo(peer string) bool {
	return slices.Contains(i.Holders, peer) || slices.Contains(i.Pending, peer)
}

func (i Image) check() error {
	if name, err := format.PushedName(i.Name); err != nil || name != i.Name || len(name) > 512 {
		return fmt.Errorf("%w: name %.100q is not a canonical image name", registry.ErrInvalid, i.Name)
	}
	if len(i.Blobs) < 3 || len(i.Blobs) > maxBlobs {
		return fmt.Errorf("%w: blobs has %d elements, want 3 to %d", registry.ErrInvalid, len(i.Blobs), maxBlobs)
	}
	for _, r := range i.Blobs {
		if r.Check() != nil || r.Scope != blob.PushedScope {
			return fmt.Errorf("%w: blobs: %.100q is not a pushed blob", registry.ErrInvalid, r.Digest)
		}
	}
	return nil
}

// Member is a node that can hold images.
type Member struct {
	Peer, Name  string
	Voter, Live bool
	Confined    bool // it holds an image only until trusted nodes have copies
}

// Cluster is the Catalog's access to the nodes that can hold images.
type Cluster interface {
	Members() []Member
	Notify(ctx context.Context, peer string) error // calls Holder.Wake on a node
}

// Catalog is the leader's list of pushed images. It is safe for concurrent use.
type Catalog struct {
	terms   *feature.Terms
	table   *feature.Table[[]byte] // not decoded, so that an invalid record cannot hide the others
	cluster Cluster
	limits  limits.Checker
	log     *slog.Logger
	changed chan struct{} // capacity 1

	mu     sync.Mutex
	failed map[assignment]time.Time // when a node last failed to fetch an image
}

type assignment struct{ peer, digest string }

// NewCatalog returns a Catalog. Its methods may be called only on the leader.
func NewCatalog(terms *feature.Terms, c Cluster, log *slog.Logger) *Catalog {
	return &Catalog{
		terms: terms, table: feature.NewTable[[]byte](terms, StoreName), cluster: c, log: log,
		changed: make(chan struct{}, 1), failed: map[assignment]time.Time{},
	}
}

func (c *Catalog) decode(name string, raw []byte) (img Image, ok bool) {
	err := json.Unmarshal(raw, &img)
	if err == nil {
		err = img.check()
	}
	if err != nil {
		c.log.Warn("ignoring an invalid record of a pushed image", "image", name, "err", err)
	}
	return img, err == nil
}

func (c *Catalog) images() []Image { return c.imagesNamed(func(string) bool { return true }) }

func (c *Catalog) imagesNamed(matches func(name string) bool) (all []Image) {
	var entries map[string][]byte
	c.terms.Read(func(s *registry.State) { entries = s.Entries(StoreName) })
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		if !matches(name) {
			continue
		}
		if img, ok := c.decode(name, entries[name]); ok {
			all = append(all, img)
		}
	}
	return all
}

// Lookup returns the image with a canonical name, or nil if there is none.
func (c *Catalog) Lookup(name string) *Image {
	var raw []byte
	c.terms.Read(func(s *registry.State) { raw = s.Entry(StoreName, name) })
	if raw == nil {
		return nil
	}
	if img, ok := c.decode(name, raw); ok {
		return &img
	}
	return nil
}

// Has reports whether an image was pushed under a name, which need not be canonical.
func (c *Catalog) Has(name string) (found bool) {
	if canonical, err := format.PushedName(name); err == nil {
		c.terms.Read(func(s *registry.State) { found = s.Entry(StoreName, canonical) != nil })
	}
	return found
}

// ImageStatus describes a pushed image for operators.
type ImageStatus struct {
	Image
	Size   int64    `json:"size"`   // compressed bytes
	Nodes  []string `json:"nodes"`  // names of the holders that are up
	Wanted int      `json:"wanted"` // the number of copies that the nodes that are up allow
}

// List returns all images, sorted by name.
func (c *Catalog) List() []ImageStatus {
	out, live, eligible := []ImageStatus{}, map[string]Member{}, 0
	for _, m := range c.cluster.Members() {
		if m.Live {
			live[m.Peer] = m
		}
		if m.Live && !m.Confined {
			eligible++
		}
	}
	for _, img := range c.images() {
		l := ImageStatus{Image: img, Nodes: []string{}, Wanted: min(copies, eligible)}
		for _, r := range img.Blobs {
			l.Size += r.Size
		}
		for _, peer := range img.Holders {
			if m, ok := live[peer]; ok {
				l.Nodes = append(l.Nodes, m.Name)
				if m.Confined {
					l.Wanted++ // its copy does not replace one on a trusted node
				}
			}
		}
		slices.Sort(l.Nodes)
		out = append(out, l)
	}
	return out
}

// update calls change with all images, and stores the ones that it returns. An image without blobs is deleted.
func (c *Catalog) update(ctx context.Context, change func([]Image) ([]Image, error)) error {
	return c.table.Update(ctx, func(tx *feature.Tx[[]byte]) error {
		changed, err := change(c.images())
		if err != nil || len(changed) == 0 {
			return err
		}
		for _, img := range changed {
			if img.Blobs == nil {
				tx.Delete(img.Name)
				continue
			}
			encoded, err := json.Marshal(img)
			if err != nil {
				return err
			}
			tx.Put(img.Name, encoded)
		}
		defer backoff.Wake(c.changed) // also after an error, because the proposal may have been committed
		return tx.Commit(ctx)
	})
}

// Put creates or replaces a name. The node holder must have all blobs. pinned lists the digests that services use.
func (c *Catalog) Put(ctx context.Context, img Image, holder string, pinned ...string) error {
	return c.put(ctx, img, holder, false, pinned)
}

// put is Put for an admin or a deployer.
func (c *Catalog) put(ctx context.Context, img Image, holder string, byDeployer bool, pinned []string) error {
	if err := img.check(); err != nil {
		return err
	}
	return c.update(ctx, func(all []Image) ([]Image, error) {
		img.Pushed, img.Holders, img.Pending = time.Now().UTC(), []string{holder}, nil
		i := slices.IndexFunc(all, func(other Image) bool { return other.Name == img.Name })
		if i >= 0 && all[i].ShortName { // the short name must not start to select an image on Docker Hub
			img.ShortName = true
		}
		if i >= 0 && all[i].Digest() == img.Digest() {
			img.Holders = append(without(all[i].Holders, holder), holder)
			img.Pending = without(all[i].Pending, holder)
		}
		changes, err := keepPinned(all, img, pinned)
		if err != nil {
			return nil, err
		}
		changes = append(changes, img)
		return changes, c.checkLimits(all, changes, limits.Change{Deployer: byDeployer, Update: i >= 0})
	})
}

// Delete removes a name. Its holders then release the blobs.
func (c *Catalog) Delete(ctx context.Context, name string) error {
	return c.update(ctx, func(all []Image) ([]Image, error) {
		if !slices.ContainsFunc(all, func(img Image) bool { return img.Name == name }) {
			return nil, fmt.Errorf("%w pushed image %q", registry.ErrUnknown, name)
		}
		return []Image{{Name: name}}, nil
	})
}

// Report tells the leader which images a node has, by manifest digest.
type Report struct {
	Complete []string `json:"complete,omitempty"` // held or only cached; also has the result of encodePushes
	Failed   []string `json:"failed,omitempty"`   // the node could not fetch these
}

// Sync records a node's report, and returns the images that the node must hold.
func (c *Catalog) Sync(ctx context.Context, peer string, r Report) (assigned []Image, err error) {
	members := sync.OnceValue(c.cluster.Members)
	err = c.update(ctx, func(all []Image) (changed []Image, _ error) {
		for _, img := range all {
			if !img.isAssignedTo(peer) {
				cached := slices.Contains(r.Complete, img.Digest())
				if cached && len(img.Pending) < maxRescuers && img.isLost(members()) {
					img.Pending = append(img.Pending, peer) // its cached copy counts once it holds the blobs
					changed, assigned = append(changed, img), append(assigned, img)
				}
				continue
			}
			before := img
			switch held := slices.Contains(img.Holders, peer); {
			case slices.Contains(r.Complete, img.Digest()):
				if !held {
					img.Holders, img.Pending = append(img.Holders, peer), without(img.Pending, peer)
				}
			case slices.Contains(r.Failed, img.Digest()):
				c.mu.Lock()
				c.failed[assignment{peer, img.Digest()}] = time.Now()
				c.mu.Unlock()
				if held { // it has lost a blob, but may have the only copies of the others
					img.Holders, img.Pending = without(img.Holders, peer), append(img.Pending, peer)
				}
			}
			if !samePlacement(before, img) {
				changed = append(changed, img)
			}
			assigned = append(assigned, img)
		}
		return changed, c.recordLaterPushes(ctx, r.Complete)
	})
	return assigned, err
}

func samePlacement(a, b Image) bool {
	return slices.Equal(a.Holders, b.Holders) && slices.Equal(a.Pending, b.Pending)
}

func without(peers []string, peer string) []string {
	return slices.DeleteFunc(slices.Clone(peers), func(p string) bool { return p == peer })
}
