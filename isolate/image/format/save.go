package format

import (
	"archive/tar"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"muster/isolate/image/blob"
)

const blobPrefix, indexFile = "blobs/sha256/", "index.json"

// WriteArchive writes an OCI archive of the image whose manifest is the first blob. The index comes last, so that an
// incomplete archive is invalid.
func WriteArchive(w io.Writer, name string, blobs []blob.Ref, open func(blob.Ref) (io.ReadCloser, error)) error {
	out := tar.NewWriter(w)
	var manifest bytes.Buffer
	for n, r := range blobs {
		if slices.Contains(blobs[:n], r) {
			continue
		}
		f, err := open(r)
		if err != nil {
			return err
		}
		var content io.Reader = f
		if n == 0 {
			content = io.TeeReader(f, &manifest)
		}
		err = addFile(out, blobPrefix+strings.TrimPrefix(r.Digest, "sha256:"), r.Size, content)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	index, err := encodeIndex(name, blobs[0], &manifest)
	if err != nil {
		return err
	}
	const layout = `{"imageLayoutVersion":"1.0.0"}`
	return errors.Join(addFile(out, "oci-layout", int64(len(layout)), strings.NewReader(layout)),
		addFile(out, indexFile, int64(len(index)), bytes.NewReader(index)), out.Close())
}

func encodeIndex(name string, ref blob.Ref, manifest io.Reader) ([]byte, error) {
	m, err := v1.ParseManifest(manifest)
	digest, digestErr := v1.NewHash(ref.Digest)
	if err := errors.Join(err, digestErr); err != nil {
		return nil, err
	}
	return json.Marshal(v1.IndexManifest{SchemaVersion: 2, Manifests: []v1.Descriptor{{
		MediaType: cmp.Or(m.MediaType, types.OCIManifestSchema1), Digest: digest, Size: ref.Size,
		Annotations: map[string]string{RefAnnotation: name},
	}}})
}

func addFile(out *tar.Writer, name string, size int64, content io.Reader) error {
	if err := out.WriteHeader(&tar.Header{Name: name, Size: size, Mode: 0o644}); err != nil {
		return err
	}
	_, err := io.CopyN(out, content, size)
	return err
}

// VerifyArchive checks that the output of WriteArchive is complete, and that each blob matches its digest.
func VerifyArchive(r io.Reader) error {
	for in := tar.NewReader(r); ; {
		var sum v1.Hash
		h, err := in.Next()
		if err == nil {
			sum, _, err = v1.SHA256(in)
		}
		switch {
		case err != nil:
			return fmt.Errorf("the archive is incomplete: %w", err)
		case h.Name == indexFile:
			return nil
		case strings.HasPrefix(h.Name, blobPrefix) && h.Name != blobPrefix+sum.Hex:
			return fmt.Errorf("%q does not match its digest", h.Name)
		}
	}
}
