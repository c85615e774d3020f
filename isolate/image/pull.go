package image

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/egress"
	"muster/isolate/image/blob"
	"muster/isolate/image/format"
	"muster/offers/imagepin"
)

// Request is a request for an image.
type Request struct {
	Name         string
	ForceResolve bool              // resolve the name again even if the image is cached
	Auth         []byte            // Docker config with the task's credentials; if nil, the node's config is used
	Progress     func(line string) // receives progress messages during a long pull; may be nil
	Workload     string            // the service or job that needs the image, as in isolate.Spec; may be empty
	Pin          imagepin.Pin      // if it has a digest, the image to use instead of the tag's current one

	// OnTransfer receives the bytes downloaded so far and in total, several times per second. It may be nil. A request
	// that has it does not share its pull with other requests, but still shares the downloads.
	OnTransfer func(done, total int64)
}

// Pull pulls an image into the cache and returns its ID.
func (s *Store) Pull(ctx context.Context, r Request) (id string, err error) {
	img, unpin, err := s.get(ctx, r)
	if err != nil {
		return "", err
	}
	unpin()
	return img.ID, nil
}

// get returns the requested image, pulling it if necessary. The image stays pinned until unpin is called.
func (s *Store) get(ctx context.Context, r Request) (img *Image, unpin func(), err error) {
	ref, own, err := s.parseRequest(r)
	if err != nil {
		return nil, nil, err
	}
	if s.origin.isLocal(r.Name) && !r.Pin.IsPushed() {
		r.Pin = imagepin.Pin{} // archives do not preserve the digests of an image registry
	}
	if err := s.adoptCachedTag(ref, r.Pin); err != nil {
		return nil, nil, err
	}
	cached, entry, unpinCached := s.cachedAs(r.Name, cacheKey(ref.Name(), r.Pin.Digest))
	if cached != nil && !entry.Source.isPushed() && !s.isRetained(r.Workload, cached.ID) {
		if err := s.transport.checkEgress(ctx, ref.Context().Registry); err != nil {
			unpinCached()
			return nil, nil, fmt.Errorf("%w: image %s: %w", isolate.ErrStart, r.Name, err)
		}
	}
	if cached != nil && !r.ForceResolve && s.mayUseCached(ctx, r, ref, own, entry) &&
		(r.Pin.Digest != "" || s.isCurrent(ctx, r.Name, entry)) {
		return cached, unpinCached, nil
	}
	// A service or job keeps running the image that it ran before if its name cannot be resolved.
	hasFallback := cached != nil && s.isRetained(r.Workload, cached.ID)
	if !hasFallback {
		unpinCached()
		unpinCached = func() {}
	}
	p := &pull{store: s, name: r.Name, pin: r.Pin, onTransfer: r.OnTransfer, hasFallback: hasFallback,
		wasPushed: entry.Source.isPushed(), mayAskSite: !r.ForceResolve || r.Workload != "" && !hasFallback}
	img, unpin, err = s.sharePull(ctx, r, ref, own, p)
	if _, ok := errors.AsType[unavailableError](err); ok && hasFallback {
		s.log.Warn("using the cached image because its name cannot be resolved", "image", r.Name, "err", err)
		if r.Progress != nil {
			r.Progress(fmt.Sprintf("using the cached copy of image %q: %v", r.Name, err))
		}
		return cached, unpinCached, nil
	}
	unpinCached()
	return img, unpin, err
}

// parseRequest returns the image's reference, and the task's credentials or nil.
func (s *Store) parseRequest(r Request) (ref name.Reference, own credentials, err error) {
	if ref, err = s.origin.parse(r.Name, s.cfg.Insecure); err != nil || r.Auth == nil {
		return ref, nil, err
	}
	if own, err = parseCredentials(r.Auth); err != nil {
		return nil, nil, fmt.Errorf("%w: docker.config of image %s: %w", isolate.ErrStart, r.Name, err)
	}
	return ref, own, nil
}

// unavailableError means that a name could not be resolved because the image registry or the leader is unavailable.
type unavailableError struct{ error }

func (e unavailableError) Unwrap() error { return e.error }

// isCurrent reports whether a cached image can be used without a pull. That is always the case, unless it is a pushed
// image and the leader reports that it has been replaced.
func (s *Store) isCurrent(ctx context.Context, text string, entry nameEntry) bool {
	if !entry.Source.isPushed() {
		return true
	}
	latest, err := s.lookupPushed(ctx, text, false)
	return err != nil || latest == nil || latest.Digest == entry.Manifest
}

func (s *Store) isRetained(workload, id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.catalog.Retained[workload], id)
}

// sharePull runs p, or waits for an equivalent pull that is already running, and returns the pinned image.
func (s *Store) sharePull(
	ctx context.Context, r Request, ref name.Reference, own credentials, p *pull,
) (*Image, func(), error) {
	key := fmt.Sprintf("%s %v %v %v %x", ref.Name(), r.ForceResolve, p.hasFallback, p.mayAskSite, sha256.Sum256(r.Auth))
	policy := egress.FromContext(ctx)
	key += policy.CacheKey() + r.Pin.Repository + r.Pin.Digest
	if r.OnTransfer != nil {
		key += fmt.Sprintf(" %p", p)
	}
	for {
		err := s.flights.join(ctx, key, r.Progress, func(ctx context.Context, progress func(string)) error {
			attempt := *p
			attempt.progress = progress
			attempt.needsProof = policy != nil || s.cluster != nil && s.cluster.HasTenants()
			ctx, attempt.cancel = context.WithCancelCause(egress.NewContext(ctx, policy))
			defer attempt.cancel(nil)
			return attempt.update(ctx, ref, own)
		})
		if err != nil {
			return nil, nil, err
		}
		if img, _, unpin := s.cachedAs(r.Name, cacheKey(ref.Name(), r.Pin.Digest)); img != nil {
			return img, unpin, nil
		}
		// The image was garbage-collected right after the pull. Try again.
	}
}

// update resolves ref and downloads the image, unless the stored copy is current. own is nil if the task has no
// credentials of its own.
func (p *pull) update(ctx context.Context, ref name.Reference, own credentials) (err error) {
	s, began := p.store, time.Now()
	if p.source, err = p.locate(ctx, ref, own); err != nil {
		if !errors.Is(err, isolate.ErrStart) {
			err = unavailableError{err}
		}
		return err
	}
	img, entry, unpin := s.cachedAs(p.name, cacheKey(ref.Name(), p.pin.Digest))
	unpin()
	isPushed := p.source.scope == blob.PushedScope
	if img != nil && entry.Manifest == p.source.manifest && entry.Source.isPushed() == isPushed {
		return nil
	}
	if err := p.run(ctx, ref); err != nil {
		if errors.Is(err, unix.ENOSPC) {
			err = p.handleFullDisk(ctx, err)
		}
		return fmt.Errorf("image %s: %w", p.name, err)
	}
	if s.observe != nil {
		s.observe(time.Since(began))
	}
	s.log.Info("image pulled", "image", p.name, "digest", p.source.manifest, "layers", len(p.chains),
		"fetched", len(p.missing), "bytes", p.total, "took", time.Since(began).Round(time.Millisecond))
	return nil
}

// pull holds the state of one image pull.
type pull struct {
	store      *Store
	name       string
	pin        imagepin.Pin
	progress   func(string)
	onTransfer func(done, total int64) // may be nil
	cancel     context.CancelCauseFunc

	hasFallback bool // the requester uses the cached image if the name cannot be resolved
	needsProof  bool // see mayReuseLayer
	wasPushed   bool // the cached image with this name is a pushed one
	mayAskSite  bool // other nodes may resolve the name if the image registry is unavailable

	source  *sourceImage
	layers  []v1.Layer
	blobs   []blob.Ref // as returned by BlobsOf; nil unless the source is remote
	diffs   []v1.Hash
	chains  []string
	missing []int // indexes of the layers that must be read, lowest first
	total   int64 // bytes to download
	started bool  // the check for free space has passed
}

func (p *pull) layerBlob(n int) blob.Ref { return p.blobs[2+n] }

// run downloads the missing layers concurrently and unpacks them in order, lowest first.
func (p *pull) run(ctx context.Context, ref name.Reference) error {
	config, err := p.readConfig(checkPlatform)
	if err != nil {
		return err
	}
	defer p.store.pin(p.chains...)()
	if err := p.findMissingLayers(); err != nil {
		return err
	}
	// Each blob is unpinned as soon as it is unpacked, so that it can be evicted to make room for the next layers.
	downloads, unpin := make([]layerDownload, len(p.layers)), make([]func(), len(p.layers))
	for _, n := range p.missing {
		if p.source.remote {
			downloads[n] = layerDownload{started: make(chan struct{}), finished: make(chan struct{})}
			unpin[n] = p.store.blobs.Pin(p.layerBlob(n))
			defer unpin[n]()
		}
	}
	if err := p.checkSpace(ctx); err != nil {
		return err
	}
	p.started = true
	defer p.reportProgress()()
	g, groupCtx := errgroup.WithContext(ctx)
	if p.source.remote {
		g.Go(func() error { return p.fetchLayers(groupCtx, downloads) })
	}
	g.Go(func() error {
		for _, n := range p.missing {
			if err := p.unpack(groupCtx, n, downloads[n]); err != nil {
				return fmt.Errorf("layer %d of %d: %w", n+1, len(p.layers), err)
			}
			if p.source.remote {
				unpin[n]()
			}
		}
		return nil
	})
	if err := g.Wait(); err != nil {
		return err
	}
	return p.addToCatalog(ctx, config, ref)
}

// layerDownload has channels that are closed as the download of a layer progresses.
type layerDownload struct {
	started  chan struct{} // stays open if the blob was present, or if another pull downloads it
	finished chan struct{} // stays open if the download fails
}

// fetchLayers downloads the missing layers.
func (p *pull) fetchLayers(ctx context.Context, downloads []layerDownload) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(4)
	for _, n := range p.missing {
		upstream := func(d *blob.Download) blob.Upstream {
			close(downloads[n].started)
			if p.source.openAt == nil {
				return nil
			}
			return func(throttle func(io.Reader) io.Reader) error { return p.download(ctx, d, p.layers[n], throttle) }
		}
		g.Go(func() error {
			err := p.store.fetchBlob(ctx, p.layerBlob(n), p.source.holders, upstream)
			if err == nil {
				close(downloads[n].finished)
			}
			return err
		})
	}
	return g.Wait()
}

// dockerZstd is Docker's media type for zstd-compressed layers.
const dockerZstd = "application/vnd.docker.image.rootfs.diff.tar.zstd"

// readConfig reads and validates the image's manifest and configuration.
func (p *pull) readConfig(checkPlatform func(*v1.ConfigFile) error) (*v1.ConfigFile, error) {
	wrong := func(err error) error {
		return fmt.Errorf("%w: the image's manifest or configuration: %w", isolate.ErrStart, err)
	}
	manifest, err := p.source.Manifest()
	if err == nil {
		err = checkSizes(manifest)
	}
	if err != nil {
		return nil, wrong(err)
	}
	config, err := p.source.ConfigFile()
	if err != nil {
		return nil, wrong(err)
	}
	if err := checkPlatform(config); err != nil {
		return nil, err
	}
	if p.layers, err = p.source.Layers(); err != nil {
		return nil, wrong(err)
	}
	p.diffs = config.RootFS.DiffIDs
	if len(p.layers) != len(p.diffs) || len(p.layers) == 0 {
		return nil, wrong(fmt.Errorf("the image has %d layers, but its configuration lists %d",
			len(p.layers), len(p.diffs)))
	}
	const most = 128 // Docker's limit; overlayfs and its mount options allow little more
	if len(p.layers) > most {
		return nil, wrong(fmt.Errorf("the image has %d layers, more than %d", len(p.layers), most))
	}
	for n, l := range p.layers {
		kind, err := l.MediaType()
		if err != nil {
			return nil, wrong(err)
		}
		if kind != dockerZstd && (!kind.IsLayer() || !kind.IsDistributable()) {
			return nil, wrong(fmt.Errorf("layer %d has media type %s, which is not a container file system", n+1, kind))
		}
	}
	if p.source.remote {
		if p.blobs, err = format.BlobsOf(p.source, p.source.scope); err != nil {
			return nil, wrong(err)
		}
	}
	p.chains = chainIDs(p.diffs)
	return config, nil
}

// checkSizes rejects a manifest that declares implausible sizes. The sizes matter for two reasons: the image
// configuration is read into memory, and the check for free disk space relies on the declared layer sizes.
func checkSizes(m *v1.Manifest) error {
	const config, layer = 8 << 20, 1 << 50
	if n := m.Config.Size; n < 0 || n > config {
		return fmt.Errorf("the configuration is %d bytes, over the limit of %d", n, config)
	}
	for i, l := range m.Layers {
		if l.Size < 0 || l.Size > layer {
			return fmt.Errorf("layer %d has an invalid size of %d bytes", i+1, l.Size)
		}
	}
	return nil
}

// findMissingLayers sets p.missing and p.total.
func (p *pull) findMissingLayers() error {
	for n, chain := range p.chains {
		ok, err := p.store.hasLayer(chain)
		if err != nil {
			return err
		}
		if ok && p.mayReuseLayer(n) {
			continue
		}
		p.missing = append(p.missing, n)
		if p.source.remote {
			p.total += p.layerBlob(n).Size
		}
	}
	return nil
}

// download completes the download of a layer from the image registry.
func (p *pull) download(ctx context.Context, d *blob.Download, l v1.Layer, throttle func(io.Reader) io.Reader) error {
	for try := 1; ; try++ {
		resumed := d.Offset() > 0
		err := p.downloadOnce(ctx, d, l, throttle)
		if err != nil && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if resumed && errors.Is(err, blob.ErrCorrupt) && try < 3 {
			continue // the earlier part may have been the corrupt one
		}
		if try == 3 || !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, unix.ECONNRESET) {
			return err
		}
		select { // the connection broke, so retry after a pause
		case <-ctx.Done():
		case <-time.After(time.Duration(try) * time.Second):
		}
	}
}

func (p *pull) downloadOnce(
	ctx context.Context, d *blob.Download, l v1.Layer, throttle func(io.Reader) io.Reader,
) error {
	var body io.ReadCloser = http.NoBody
	var err error
	if offset := d.Offset(); offset == 0 {
		body, err = l.Compressed()
	} else if offset < d.Ref.Size {
		rest := byteRange{offset, d.Ref.Size - 1}
		body, err = p.source.openAt(withRange(withProgress(ctx, p.progress), rest), d.Ref.Digest)
	}
	if err != nil {
		return err
	}
	defer body.Close()
	defer context.AfterFunc(ctx, func() { body.Close() })()
	return d.Append(ctx, throttle(body))
}

// unpack unpacks layer n. It starts during the download, so that little work is left when the last byte arrives.
func (p *pull) unpack(ctx context.Context, n int, download layerDownload) error {
	if !p.source.remote {
		return p.unpackFrom(ctx, n, "", p.store.makeRoom, p.layers[n].Uncompressed)
	}
	ref := p.layerBlob(n)
	fromBlob := func(window uint64, findSpace spaceFinder) error {
		f, err := p.store.blobs.Follow(ref)
		if err != nil {
			return err
		}
		defer f.Close()
		return p.unpackFrom(ctx, n, ref.Key(), findSpace, func() (io.ReadCloser, error) {
			tar, err := format.DecompressWithin(f.Reader(ctx), window)
			if err != nil {
				return nil, fmt.Errorf("%w: %w", isolate.ErrStart, err)
			}
			return tar, nil
		})
	}
	select {
	case <-ctx.Done():
	case <-download.finished:
	case <-download.started:
		// The data is not verified yet, and may be replaced. Only a failure with the verified blob counts.
		if fromBlob(format.CommonWindow, p.findSpareSpace) == nil {
			return nil
		}
	}
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-download.finished:
	}
	if err := fromBlob(format.CommonWindow, p.store.makeRoom); !format.ExceedsWindow(err) {
		return err
	}
	unlock, err := p.store.unpacks.lock(ctx, largeWindowKey)
	if err != nil {
		return err
	}
	defer unlock()
	return fromBlob(format.MaxWindow, p.store.makeRoom)
}

// largeWindowKey serializes the unpacking of layers that need much memory. It is locked only after the download, so that
// a slow image registry cannot hold it.
const largeWindowKey = "large window"

// unpackFrom unpacks layer n, unless a concurrent pull has already done so. It waits only for pulls that read the same
// blob, because another source may be slower.
func (p *pull) unpackFrom(
	ctx context.Context, n int, source blob.Key, findSpace spaceFinder, open func() (io.ReadCloser, error),
) error {
	unlock, err := p.store.unpacks.lock(ctx, p.chains[n]+string(source))
	if err != nil {
		return err
	}
	defer unlock()
	stored, err := p.store.hasLayer(p.chains[n])
	if err != nil || stored && p.mayReuseLayer(n) {
		return err
	}
	tar, err := open()
	if err != nil {
		return err
	}
	defer tar.Close()
	if stored {
		return verifyDiffID(tar, p.diffs[n])
	}
	return p.store.unpack(ctx, p.chains[n], p.diffs[n], p.chains[:n], tar, findSpace)
}

// addToCatalog records the image under its name.
func (p *pull) addToCatalog(ctx context.Context, c *v1.ConfigFile, ref name.Reference) error {
	id, err := p.source.ConfigName()
	if err != nil {
		return err
	}
	img := &Image{ID: id.String(), Layers: p.chains, Made: c.Created.Time, Used: time.Now(), Run: Run{
		Entrypoint: c.Config.Entrypoint, Cmd: c.Config.Cmd, Env: c.Config.Env, Dir: c.Config.WorkingDir, User: c.Config.User, StopSignal: c.Config.StopSignal,
		Volumes: slices.Sorted(maps.Keys(c.Config.Volumes)),
	}, Defaults: defaultsOf(c)}
	for _, chain := range p.chains {
		info, err := p.store.layer(chain)
		if err != nil {
			return err
		}
		img.Sizes = append(img.Sizes, info.Size)
	}
	entry := nameEntry{Image: img.ID, Manifest: p.source.manifest, Access: p.source.access}
	if p.source.remote {
		defer p.store.blobs.Pin(p.blobs...)()
		if err := p.storeMetadata(ctx); err != nil {
			return err
		}
		entry.Source = &Source{Manifest: p.blobs[0], Digest: p.source.manifest, Resolved: p.source.resolved}
		if entry.Source.isPushed() {
			if entry.Source.PushedAs, err = format.PushedName(p.name); err != nil {
				return err
			}
		}
		for _, r := range p.blobs {
			entry.Blobs = append(entry.Blobs, r.Key())
		}
	}
	return p.store.updateCatalog(func(all *catalog) {
		all.Images[img.ID] = img
		all.Names[cacheKey(ref.Name(), p.pin.Digest)] = entry
		if _, known := all.Names[ref.Name()]; !known { // tasks without a pin can then start offline too
			all.Names[ref.Name()] = entry
		}
		delete(p.store.spaceNeeded, p.spaceKey())
	})
}

// storeMetadata stores the manifest and the configuration, for nodes that cannot reach the image registry.
func (p *pull) storeMetadata(ctx context.Context) error {
	for i, read := range []func() ([]byte, error){p.source.RawManifest, p.source.RawConfigFile} {
		raw, err := read()
		if err == nil {
			err = p.store.putBlob(ctx, p.blobs[i], raw)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
