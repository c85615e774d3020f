package image

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"muster/isolate"
)

// Request is a request for an image.
type Request struct {
	Name     string
	Fresh    bool              // resolve the name again even if the image is cached
	Auth     []byte            // Docker config with the task's credentials; if nil, the node's config is used
	Progress func(line string) // receives progress messages during a long pull; may be nil
}

// get returns the requested image, pulling it if necessary. The image stays pinned until unpin is called.
func (s *Store) get(ctx context.Context, r Request) (img *Image, unpin func(), err error) {
	ref, err := s.origin.parse(r.Name, s.cfg.Insecure)
	if err != nil {
		return nil, nil, err
	}
	var own credentials
	if r.Auth != nil {
		if own, err = parseCredentials(r.Auth); err != nil {
			return nil, nil, fmt.Errorf("%w: docker.config of image %s: %w", isolate.ErrStart, r.Name, err)
		}
	}
	if !r.Fresh {
		if img, _, unpin := s.cached(ref.Name()); img != nil {
			return img, unpin, nil
		}
	}
	key := fmt.Sprintf("%s %v %x", ref.Name(), r.Fresh, sha256.Sum256(r.Auth))
	for {
		err := s.flights.join(ctx, key, r.Progress, func(ctx context.Context, tell func(string)) error {
			accounts := own
			if r.Auth == nil && !s.origin.isLocal(r.Name) {
				accounts = s.credentialsFor(ctx, ref.Context().RegistryStr())
			}
			return s.pull(ctx, r.Name, ref, accounts, tell)
		})
		if err != nil {
			return nil, nil, err
		}
		if img, _, unpin := s.cached(ref.Name()); img != nil {
			return img, unpin, nil
		}
		// The image was garbage-collected right after the pull. Try again.
	}
}

// pull resolves an image reference and downloads the image, unless the stored copy is up to date.
func (s *Store) pull(ctx context.Context, text string, ref name.Reference, accounts credentials, tell func(string)) error {
	began := time.Now()
	var f *sourceImage
	var err error
	if s.origin.isLocal(text) {
		f, err = s.origin.open(text, ref)
	} else {
		f, err = s.transport.resolve(withProgress(ctx, tell), ref, accounts)
		if other := s.origin.libraryName(text, ref); errors.Is(err, isolate.ErrStart) && other != nil {
			if mirrored, no := s.transport.resolve(withProgress(ctx, tell), other, accounts); no == nil {
				f, err = mirrored, nil
			}
		}
	}
	if err != nil {
		return err
	}
	img, manifest, unpin := s.cached(ref.Name())
	unpin()
	if img != nil && manifest == f.manifest {
		return nil
	}
	p := &pull{store: s, source: f, name: text, progress: tell}
	if err := p.run(ctx, ref); err != nil {
		if errors.Is(err, unix.ENOSPC) {
			err = fmt.Errorf("%w: not enough disk space in %s", err, s.cfg.Dir)
		}
		return fmt.Errorf("image %s: %w", text, err)
	}
	if s.observe != nil {
		s.observe(time.Since(began))
	}
	s.log.Info("image pulled", "image", text, "digest", f.manifest, "layers", len(p.chains), "fetched", p.fetched, "bytes", p.done.Load(),
		"took", time.Since(began).Round(time.Millisecond))
	return nil
}

// pull holds the state of one image pull.
type pull struct {
	store    *Store
	source   *sourceImage
	name     string
	progress func(string)

	layers  []v1.Layer
	diffs   []v1.Hash
	chains  []string
	fetched int          // number of layers that were missing
	total   int64        // bytes to download
	done    atomic.Int64 // bytes downloaded so far
}

// run downloads the missing layers concurrently and unpacks them in order, lowest first.
func (p *pull) run(ctx context.Context, ref name.Reference) error {
	config, err := p.readConfig()
	if err != nil {
		return err
	}
	unpin := p.store.pin(p.chains...)
	defer unpin()
	missing, err := p.missingLayers(ctx)
	if err != nil {
		return err
	}
	stop := p.reportProgress(len(missing))
	defer stop()
	g, ctx := errgroup.WithContext(ctx)
	blobs := make([]chan string, len(p.layers))
	fetch, fetchCtx := errgroup.WithContext(ctx)
	fetch.SetLimit(4)
	defer func() {
		for _, b := range blobs { // remove the downloads that were never unpacked
			if b != nil {
				select {
				case path := <-b:
					os.Remove(path) // if this fails, the file is removed with the rest of part/ at the next start
				default:
				}
			}
		}
	}()
	for _, n := range missing {
		blobs[n] = make(chan string, 1)
	}
	g.Go(func() error {
		if !p.source.remote {
			return nil
		}
		for _, n := range missing {
			fetch.Go(func() error {
				path, err := p.fetch(fetchCtx, p.layers[n])
				if err == nil {
					blobs[n] <- path
				}
				return err
			})
		}
		return fetch.Wait()
	})
	g.Go(func() error {
		for _, n := range missing {
			if err := p.unpack(ctx, n, blobs[n]); err != nil {
				return fmt.Errorf("layer %d of %d: %w", n+1, len(p.layers), err)
			}
		}
		return nil
	})
	if err := g.Wait(); err != nil {
		return err
	}
	return p.addToCatalog(config, ref)
}

// dockerZstd is Docker's media type for zstd-compressed layers.
const dockerZstd = "application/vnd.docker.image.rootfs.diff.tar.zstd"

// readConfig reads and validates the image's manifest and configuration.
func (p *pull) readConfig() (*v1.ConfigFile, error) {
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

// missingLayers returns the indexes of the layers that are not in the store, lowest first, and frees disk space for
// them.
func (p *pull) missingLayers(ctx context.Context) ([]int, error) {
	var out []int
	for n, chain := range p.chains {
		ok, err := p.store.hasLayer(chain)
		if err != nil {
			return nil, err
		}
		if ok {
			continue
		}
		out = append(out, n)
		if p.source.remote {
			size, err := p.layers[n].Size()
			if err != nil {
				return nil, err
			}
			p.total += size
		}
	}
	p.fetched = len(out)
	_, err := p.store.makeRoom(ctx, p.total)
	return out, err
}

// fetch downloads a compressed layer to a temporary file and verifies its digest.
func (p *pull) fetch(ctx context.Context, l v1.Layer) (path string, err error) {
	for try := 1; ; try++ {
		path, err = p.fetchOnce(ctx, l)
		if err == nil || try == 3 || ctx.Err() != nil || !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, unix.ECONNRESET) {
			return path, err
		}
		select { // the connection broke, so retry after a pause
		case <-ctx.Done():
		case <-time.After(time.Duration(try) * time.Second):
		}
	}
}

func (p *pull) fetchOnce(ctx context.Context, l v1.Layer) (path string, err error) {
	body, err := l.Compressed()
	if err != nil {
		return "", err
	}
	defer body.Close()
	stop := context.AfterFunc(ctx, func() { body.Close() })
	defer stop()
	f, err := os.CreateTemp(p.store.path("part"), "blob-")
	if err != nil {
		return "", err
	}
	n, err := io.Copy(f, &countingReader{Reader: body, sum: &p.done, checkSpace: func() error {
		_, err := p.store.makeRoom(ctx, spaceCheckInterval)
		return err
	}})
	if err = errors.Join(err, f.Close()); err != nil {
		p.done.Add(-n)
		err = errors.Join(err, os.Remove(f.Name()))
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return "", err
	}
	return f.Name(), nil
}

// countingReader adds the number of bytes read to sum. It also rechecks the free space periodically, because concurrent
// pulls may use it up.
type countingReader struct {
	io.Reader
	sum        *atomic.Int64
	checkSpace func() error
	read       int64 // bytes since the last check
}

func (c *countingReader) Read(b []byte) (int, error) {
	if c.read >= spaceCheckInterval {
		if err := c.checkSpace(); err != nil {
			return 0, err
		}
		c.read = 0
	}
	n, err := c.Reader.Read(b)
	c.sum.Add(int64(n))
	c.read += int64(n)
	return n, err
}

// unpack unpacks layer n, unless a concurrent pull has already done so. For an image from a registry, it first waits
// until the channel blob delivers the downloaded file.
func (p *pull) unpack(ctx context.Context, n int, blob chan string) error {
	var tar io.ReadCloser
	var err error
	if p.source.remote {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case path := <-blob:
			f, err := os.Open(path)
			if err != nil {
				return err
			}
			defer f.Close()
			if err := os.Remove(path); err != nil {
				return err
			}
			if tar, err = decompress(f); err != nil {
				return fmt.Errorf("%w: %w", isolate.ErrStart, err)
			}
		}
	} else if tar, err = p.layers[n].Uncompressed(); err != nil {
		return err
	}
	defer tar.Close()
	// Take the lock only after the download has finished. A concurrent pull that downloads faster can then unpack the
	// layer first.
	unlock, err := p.store.unpacks.lock(ctx, p.chains[n])
	if err != nil {
		return err
	}
	defer unlock()
	if ok, err := p.store.hasLayer(p.chains[n]); ok || err != nil {
		return err
	}
	return p.store.unpack(ctx, p.chains[n], p.diffs[n], p.chains[:n], tar)
}

// addToCatalog records the image under its name.
func (p *pull) addToCatalog(c *v1.ConfigFile, ref name.Reference) error {
	id, err := p.source.ConfigName()
	if err != nil {
		return err
	}
	img := &Image{ID: id.String(), Layers: p.chains, Made: c.Created.Time, Used: time.Now(), Run: Run{
		Entrypoint: c.Config.Entrypoint, Cmd: c.Config.Cmd, Env: c.Config.Env, Dir: c.Config.WorkingDir, User: c.Config.User, StopSignal: c.Config.StopSignal,
		Volumes: slices.Sorted(maps.Keys(c.Config.Volumes)),
	}}
	for _, chain := range p.chains {
		info, err := p.store.layer(chain)
		if err != nil {
			return err
		}
		img.Sizes = append(img.Sizes, info.Size)
	}
	return p.store.updateCatalog(func(all *catalog) {
		all.Images[img.ID] = img
		all.Names[ref.Name()] = nameEntry{Image: img.ID, Manifest: p.source.manifest}
	})
}
