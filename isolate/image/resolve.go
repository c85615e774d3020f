package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"muster/isolate"
)

// found is an image where it comes from.
type found struct {
	v1.Image
	manifest string // digest of what its name stood for: a manifest, or an index of them
	remote   bool   // its layers are worth fetching several at once
}

var platform = v1.Platform{OS: "linux", Architecture: runtime.GOARCH}

// ask asks a registry what a name stands for now.
func (w *wire) ask(ctx context.Context, ref name.Reference, accounts credentials) (*found, error) {
	d, err := remote.Get(ref, remote.WithContext(ctx), remote.WithTransport(w), remote.WithPlatform(platform),
		remote.WithAuthFromKeychain(accounts), remote.WithUserAgent(isolate.UserAgent))
	if err != nil {
		return nil, refused(ref, accounts, err)
	}
	switch d.MediaType {
	case types.DockerManifestSchema1, types.DockerManifestSchema1Signed:
		return nil, fmt.Errorf("%w: image %s has a manifest of Docker's schema 1, which is not supported: push it again with a newer Docker", isolate.ErrStart, ref)
	}
	var img v1.Image
	if d.MediaType.IsIndex() {
		var index v1.ImageIndex
		if index, err = d.ImageIndex(); err == nil {
			img, err = best(index)
		}
	} else {
		img, err = d.Image()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: image %s: %w", isolate.ErrStart, ref, err)
	}
	return &found{Image: img, manifest: d.Digest.String(), remote: true}, nil
}

// refused says what a registry's answer means for who asked.
func refused(ref name.Reference, accounts credentials, err error) error {
	var answer *transport.Error
	if !errors.As(err, &answer) {
		return fmt.Errorf("image %s: %w", ref, err)
	}
	host := ref.Context().RegistryStr()
	switch answer.StatusCode {
	case http.StatusUnauthorized, http.StatusForbidden:
		why := "there is no account for it in the image's docker.config, which only type MESOS has, nor in this node's docker_config"
		if a, ok := accounts.of(ref.Context().Name()); ok {
			why = fmt.Sprintf("it refuses the account of user %q", a.Username)
		}
		return fmt.Errorf("%w: image %s: %d %s by registry %s: %s", isolate.ErrStart, ref, answer.StatusCode,
			http.StatusText(answer.StatusCode), host, why)
	case http.StatusTooManyRequests:
		return fmt.Errorf("image %s: registry %s allows no more requests now: an account for it in docker_config may be allowed more", ref, host)
	case http.StatusNotFound:
		return fmt.Errorf("%w: image %s: registry %s has no such image, tag or digest", isolate.ErrStart, ref, host)
	}
	return fmt.Errorf("image %s: registry %s: %w", ref, host, err)
}

// open finds an image in o's directory: an archive NAME:TAG.tar as `docker save`
// writes it and Mesos expects it, an OCI layout at NAME, or at the top one whose
// index names NAME:TAG or TAG.
func (o origin) open(text string, ref name.Reference) (*found, error) {
	repository, tag := text, ref.Identifier()
	if n := strings.LastIndexAny(text, ":@"); n > strings.LastIndexByte(text, '/') {
		repository, _, _ = strings.Cut(text, "@")
		if m := strings.LastIndexByte(repository, ':'); m > strings.LastIndexByte(repository, '/') {
			repository = repository[:m]
		}
	}
	root, err := os.OpenRoot(o.dir)
	if err != nil {
		return nil, fmt.Errorf("docker_registry: %w", err)
	}
	defer root.Close()
	archive := repository + ":" + tag + ".tar"
	if _, err := root.Stat(archive); err == nil {
		return o.archive(archive, ref)
	}
	for dir, wanted := range map[string][]string{repository: {tag, repository + ":" + tag, ref.Name()}, ".": {repository + ":" + tag, ref.Name()}} {
		if _, err := root.Stat(filepath.Join(dir, "oci-layout")); err != nil {
			continue
		}
		if f, err := o.layout(filepath.Join(o.dir, dir), ref, wanted); f != nil || err != nil {
			return f, err
		}
	}
	return nil, fmt.Errorf("%w: image %s: neither the archive %s nor an OCI layout with it is in %s (docker_registry)", isolate.ErrStart, text, archive, o.dir)
}

func (o origin) archive(file string, ref name.Reference) (*found, error) {
	path := filepath.Join(o.dir, file)
	opener := func() (io.ReadCloser, error) { return os.Open(path) }
	manifests, err := tarball.LoadManifest(opener)
	var tag *name.Tag
	if t, ok := ref.(name.Tag); ok && len(manifests) > 1 {
		tag = &t
	}
	var img v1.Image
	if err == nil {
		img, err = tarball.Image(opener, tag)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: image archive %s, read as one of docker save: %w", isolate.ErrStart, path, err)
	}
	id, err := img.ConfigName()
	if err != nil {
		return nil, fmt.Errorf("%w: image archive %s: %w", isolate.ErrStart, path, err)
	}
	return &found{Image: img, manifest: id.String()}, nil
}

// refAnnotation names an image in the index of a layout.
const refAnnotation = "org.opencontainers.image.ref.name"

// layout returns nil if the layout does not have the image.
func (o origin) layout(dir string, ref name.Reference, wanted []string) (*found, error) {
	wrap := func(err error) error { return fmt.Errorf("%w: OCI layout %s: %w", isolate.ErrStart, dir, err) }
	index, err := layout.ImageIndexFromPath(dir)
	if err != nil {
		return nil, wrap(err)
	}
	top, err := index.IndexManifest()
	if err != nil {
		return nil, wrap(err)
	}
	for _, d := range top.Manifests {
		called := d.Annotations[refAnnotation]
		if called == "" && len(top.Manifests) == 1 { // skopeo and crane name none unless told to
			called = name.DefaultTag
		}
		if !slices.Contains(wanted, called) && !slices.Contains(wanted, d.Digest.String()) {
			continue
		}
		img, err := choose(index, d)
		if err != nil {
			return nil, wrap(err)
		}
		return &found{Image: img, manifest: d.Digest.String()}, nil
	}
	return nil, nil
}

// choose takes an image, or the one for this machine of an index within an index.
func choose(index v1.ImageIndex, d v1.Descriptor) (v1.Image, error) {
	if !d.MediaType.IsIndex() {
		return index.Image(d.Digest)
	}
	inner, err := index.ImageIndex(d.Digest)
	if err != nil {
		return nil, err
	}
	return best(inner)
}

// best takes the image of an index that runs here and is made for this processor, or for the most like it.
func best(index v1.ImageIndex) (v1.Image, error) {
	list, err := index.IndexManifest()
	if err != nil {
		return nil, err
	}
	var chosen *v1.Descriptor
	least := math.MaxInt
	var others []string
	for _, d := range list.Manifests {
		if n := unlike(d.Platform); n >= 0 && n < least {
			chosen, least = &d, n
		}
		if d.Platform != nil && d.Platform.OS != "unknown" { // as attestations are, which BuildKit puts beside images
			others = append(others, d.Platform.String())
		}
	}
	if chosen == nil {
		return nil, fmt.Errorf("it holds no image for %s, but for %s", platform, strings.Join(others, ", "))
	}
	return index.Image(chosen.Digest)
}

// alike are the platforms whose images run here, the best one first. Variants of amd64 need instructions that not
// every machine has.
var alike = map[string][]string{
	"amd64": {"amd64", "amd64/v1", "amd64/v2", "amd64/v3", "386"},
	"arm64": {"arm64/v8", "arm64", "arm/v8", "arm/v7", "arm", "arm/v6", "arm/v5"},
}

// unlike is how far a platform is from this machine's, -1 if its images do not run here.
func unlike(p *v1.Platform) int {
	if p == nil {
		return len(alike[runtime.GOARCH]) // what it is for its configuration tells
	}
	name := p.Architecture
	if p.Variant != "" {
		name += "/" + p.Variant
	}
	switch n := slices.Index(alike[runtime.GOARCH], name); {
	case p.OS != "linux":
		return -1
	case n >= 0:
		return n
	case p.Architecture == runtime.GOARCH:
		return len(alike[runtime.GOARCH])
	}
	return -1
}

// runnable refuses an image that is for other machines.
func runnable(c *v1.ConfigFile) error {
	also := map[string]string{"amd64": "386", "arm64": "arm"} // what the processors mostly run too
	if c.OS != "" && c.OS != "linux" {
		return fmt.Errorf("%w: the image is for %s, this machine is linux", isolate.ErrStart, c.OS)
	}
	if a := c.Architecture; a != "" && a != runtime.GOARCH && a != also[runtime.GOARCH] {
		return fmt.Errorf("%w: the image is for %s, this machine is %s", isolate.ErrStart, a, runtime.GOARCH)
	}
	return nil
}

// exists tells whether a path is there; anything but its absence is an error.
func exists(path string) (bool, error) {
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
