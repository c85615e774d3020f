package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/isolate"
	"muster/isolate/egress"
	"muster/isolate/image/blob"
	"muster/isolate/image/format"
)

// sourceImage is an image in a registry, archive or layout.
type sourceImage struct {
	v1.Image
	manifest  string // digest that the name resolved to: a manifest or an index
	remote    bool   // the layers must be downloaded
	unchanged bool   // the name resolved to pull.cachedDigest, so the image was not read

	// The following fields are set only for a remote image.
	scope    string    // scope of the image's blobs
	verified bool      // a trusted node has checked the diff IDs; see mayReuseLayer
	resolved time.Time // when the registry or the leader resolved the name
	access   string    // see accessProof
	holders  []string  // the nodes that store a pushed image
	index    blob.Ref  // zero if the name resolved to a manifest, or if the index was not read
	rawIndex []byte
	openAt   blobOpener // nil if only other nodes have the image
}

// blobOpener opens a blob in the image registry with the range in ctx.
type blobOpener func(ctx context.Context, digest string) (io.ReadCloser, error)

// explainRegistryError converts a registry's error response to a message for the user.
func explainRegistryError(ref name.Reference, accounts credentials, err error) error {
	if errors.Is(err, egress.ErrDenied) {
		return fmt.Errorf("%w: image %s: %w", isolate.ErrStart, ref, err)
	}
	if limited, ok := errors.AsType[rateLimitError](err); ok {
		return fmt.Errorf("image %s: %w", ref, limited)
	}
	var answer *transport.Error
	if !errors.As(err, &answer) {
		return fmt.Errorf("image %s: %w", ref, err)
	}
	host := ref.Context().RegistryStr()
	switch answer.StatusCode {
	case http.StatusUnauthorized, http.StatusForbidden:
		return fmt.Errorf("%w: image %s: %d %s by registry %s: %s", isolate.ErrStart, ref, answer.StatusCode,
			http.StatusText(answer.StatusCode), host, explainDenial(ref.Context(), accounts, answer))
	case http.StatusNotFound:
		return fmt.Errorf("%w: image %s: registry %s has no such image, tag or digest", isolate.ErrStart, ref, host)
	}
	return fmt.Errorf("image %s: registry %s: %w", ref, host, err)
}

// explainDenial returns the possible reasons for the status 401 or 403. Hosted image registries do not reveal which
// repositories exist, so they deny access to a misspelled name too.
func explainDenial(repository name.Repository, accounts credentials, denial *transport.Error) string {
	account, ok := accounts.of(repository.Name())
	if !ok {
		return fmt.Sprintf("the repository %s does not exist, or it needs credentials, and none were found in this "+
			"node's docker_config or in the image's docker.config (type MESOS only)", repository.RepositoryStr())
	}

	// A request has a token only if the token service has accepted the credentials.
	hasToken := denial.Request != nil && strings.HasPrefix(denial.Request.Header.Get("Authorization"), "Bearer ")
	if denial.StatusCode == http.StatusUnauthorized && !hasToken {
		return fmt.Sprintf("it rejected the credentials of user %q", account.Username)
	}
	return fmt.Sprintf("the repository %s does not exist, or the credentials of user %q give no access to it",
		repository.RepositoryStr(), account.Username)
}

// open finds an image in the configured local directory. It first looks for the archive NAME:TAG.tar, which `docker
// save` writes and Mesos expects. It then looks for an OCI layout that lists the image, either in the subdirectory NAME
// or in the directory itself.
func (o origin) open(text string, ref name.Reference) (*sourceImage, error) {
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
	return nil, fmt.Errorf("%w: image %s not found in docker_registry %s (expected %s or an OCI layout)",
		isolate.ErrStart, text, o.dir, archive)
}

func (o origin) archive(file string, ref name.Reference) (*sourceImage, error) {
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
		return nil, fmt.Errorf("%w: read image archive %s in docker save format: %w", isolate.ErrStart, path, err)
	}
	id, err := img.ConfigName()
	if err != nil {
		return nil, fmt.Errorf("%w: image archive %s: %w", isolate.ErrStart, path, err)
	}
	return &sourceImage{Image: img, manifest: id.String()}, nil
}

// layout opens an image in an OCI layout. It returns nil if the layout does not contain the image.
func (o origin) layout(dir string, ref name.Reference, wanted []string) (*sourceImage, error) {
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
		called := d.Annotations[format.RefAnnotation]
		if called == "" && len(top.Manifests) == 1 { // skopeo and crane add no name by default
			called = name.DefaultTag
		}
		if !slices.Contains(wanted, called) && !slices.Contains(wanted, d.Digest.String()) {
			continue
		}
		img, err := format.ImageFor(index, d)
		if err != nil {
			return nil, wrap(err)
		}
		return &sourceImage{Image: img, manifest: d.Digest.String()}, nil
	}
	return nil, nil
}

// checkPlatform rejects an image that was built for another OS or architecture.
func checkPlatform(c *v1.ConfigFile) error {
	also := map[string]string{"amd64": "386", "arm64": "arm"} // most 64-bit processors also run 32-bit code
	if c.OS != "" && c.OS != "linux" {
		return fmt.Errorf("%w: the image is for %s, this machine is linux", isolate.ErrStart, c.OS)
	}
	if a := c.Architecture; a != "" && a != runtime.GOARCH && a != also[runtime.GOARCH] {
		return fmt.Errorf("%w: the image is for %s, this machine is %s", isolate.ErrStart, a, runtime.GOARCH)
	}
	return nil
}

// exists reports whether path exists. Any failure other than its absence is returned as an error.
func exists(path string) (bool, error) {
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
