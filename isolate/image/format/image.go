package format

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/isolate/image/blob"
)

// Contents describes an image whose manifest is in the blob store.
type Contents struct {
	ID       string     `json:"id"`       // digest of the configuration
	Platform string     `json:"platform"` // such as linux/amd64
	Blobs    []blob.Ref `json:"blobs"`    // as returned by BlobsOf
}

// Summary describes a stored image for operators.
type Summary struct {
	ID         string    `json:"id"`
	Names      []string  `json:"names"`
	Size       int64     `json:"size"`   // total size of the layers in bytes
	Shared     int64     `json:"shared"` // bytes in layers that other images also use
	Layers     int       `json:"layers"`
	Created    time.Time `json:"made,omitzero"`
	Used       time.Time `json:"used"`
	Containers []string  `json:"containers"` // IDs of the containers that use the image
}

// RefOf returns the reference of the blob that a descriptor names.
func RefOf(scope string, d v1.Descriptor) blob.Ref {
	return blob.Ref{Scope: scope, Digest: d.Digest.String(), Size: d.Size}
}

// BlobsOf returns the blobs of an image: its manifest, its configuration and then its layers.
func BlobsOf(img v1.Image, scope string) ([]blob.Ref, error) {
	m, err := img.Manifest()
	if err != nil {
		return nil, err
	}
	raw, err := img.RawManifest()
	if err != nil {
		return nil, err
	}
	digest, size, err := v1.SHA256(bytes.NewReader(raw))
	refs := []blob.Ref{{Scope: scope, Digest: digest.String(), Size: size}, RefOf(scope, m.Config)}
	for _, l := range m.Layers {
		refs = append(refs, RefOf(scope, l))
	}
	return refs, err
}

// PushedName returns the canonical form of the name of a pushed image, such as index.docker.io/library/app:latest.
func PushedName(text string) (string, error) {
	ref, err := name.ParseReference(text)
	tag, isTag := ref.(name.Tag)
	if err != nil || !isTag || strings.ContainsAny(text[:1], "/.") || strings.Trim(tag.RegistryStr(), ".:") == "" {
		return "", fmt.Errorf("image name %q: want [registry/]repository[:tag], in lower case", text)
	}
	return tag.Name(), nil
}

// CanonicalName returns the full form of a name with a tag or a digest, and its repository. Both are empty if the name
// is invalid.
func CanonicalName(text string) (full, repository string) {
	ref, err := name.ParseReference(text)
	if err != nil {
		return "", ""
	}
	return ref.Name(), ref.Context().Name()
}

var replacedSuffix = regexp.MustCompile(`-replaced-[0-9a-f]{12}$`)

// ReplacedName returns the name under which a pushed image is kept after another push has taken its canonical name.
func ReplacedName(name, digest string) string {
	return fmt.Sprintf("%s-replaced-%.12s", name, strings.TrimPrefix(digest, "sha256:"))
}

// OriginalName reverses ReplacedName. It returns other names unchanged.
func OriginalName(name string) string { return replacedSuffix.ReplaceAllString(name, "") }
