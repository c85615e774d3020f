package format

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/isolate/lib/magic"
	"muster/isolate/lib/nesting"
)

// OpenArchive opens an image in a Docker archive, an OCI archive or an OCI layout directory. An archive may be
// compressed with gzip or zstd. If there are several images, wanted selects one by name. The image reads from files
// that OpenArchive creates in the directory scratch. found is the image's name in the archive, and may be empty.
//
// Among several platforms, it selects one for the first possible of architectures, or else for this machine, or else
// the first.
func OpenArchive(path, wanted, scratch string, architectures ...string) (img v1.Image, found string, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, "", err
	}
	if info.IsDir() {
		return openLayout(path, wanted, architectures)
	}
	if path, err = seekableTar(path, info, scratch); err != nil {
		return nil, "", err
	}
	opener := func() (io.ReadCloser, error) { return os.Open(path) }
	manifests, dockerErr := tarball.LoadManifest(opener)
	if dockerErr == nil && !hasIndex(path) {
		return openDockerArchive(opener, manifests, wanted)
	}
	// Prefer the index. manifest.json lists only one platform, and its reader cannot handle mixed compression.
	dir := filepath.Join(scratch, "layout")
	if err := extractFiles(path, dir); err != nil {
		return nil, "", fmt.Errorf("not a Docker or OCI archive: %w", err)
	}
	img, found, err = openLayout(dir, wanted, architectures)
	if dockerErr == nil {
		// That reader compresses plain layers, as Docker writes them. It also finds images that the index does not name.
		other, name, otherErr := openDockerArchive(opener, manifests, wanted)
		if otherErr == nil && (err != nil || isUncompressedCopy(img, other)) {
			return other, name, nil
		}
		found = cmp.Or(found, name)
	}
	return img, found, err
}

// hasIndex reports whether a tar archive is readable and contains an OCI index.
func hasIndex(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	for r := tar.NewReader(f); ; {
		if h, err := r.Next(); err != nil || filepath.Clean(h.Name) == indexFile {
			return err == nil
		}
	}
}

// isUncompressedCopy reports whether img has the configuration of other, and no compressed layer.
func isUncompressedCopy(img, other v1.Image) bool {
	m, err := img.Manifest()
	id, idErr := other.ConfigName()
	isCompressed := func(d v1.Descriptor) bool { return !strings.HasSuffix(string(d.MediaType), ".tar") }
	return err == nil && idErr == nil && m.Config.Digest == id && !slices.ContainsFunc(m.Layers, isCompressed)
}

// seekableTar returns path if it is an uncompressed regular file, and otherwise the path of a decompressed copy.
func seekableTar(path string, info os.FileInfo, scratch string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	head := make([]byte, magic.HeadSize)
	if _, err := f.ReadAt(head, 0); info.Mode().IsRegular() && err == nil && magic.Detect(head) == magic.Tar {
		return path, nil
	}
	plain, err := Decompress(f)
	if err != nil {
		return "", err
	}
	defer plain.Close()
	out, err := os.Create(filepath.Join(scratch, "plain.tar"))
	if err != nil {
		return "", err
	}
	// Check the first header before copying the rest, which may be endless.
	if _, err := tar.NewReader(io.TeeReader(plain, out)).Next(); err != nil {
		return "", errors.Join(fmt.Errorf("not a Docker or OCI archive: %w", err), out.Close())
	}
	_, err = io.Copy(out, plain)
	return out.Name(), errors.Join(err, out.Close())
}

// extractFiles extracts the regular files of a tar archive into a new directory.
func extractFiles(path, dir string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for r := tar.NewReader(f); ; {
		h, err := r.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case h.Typeflag != tar.TypeReg:
			continue
		}
		if err := nesting.CheckPath(h.Name); err != nil {
			return fmt.Errorf("%.200q: %w", h.Name, err)
		}
		if err := root.MkdirAll(filepath.Dir(h.Name), 0o700); err != nil {
			return err
		}
		out, err := root.Create(h.Name)
		if err != nil {
			return err
		}
		_, err = io.Copy(out, r)
		if err := errors.Join(err, out.Close()); err != nil {
			return err
		}
	}
}

func openDockerArchive(opener tarball.Opener, manifests tarball.Manifest, wanted string) (v1.Image, string, error) {
	var names [][]string
	for _, m := range manifests {
		names = append(names, m.RepoTags)
	}
	_, found, err := selectImage(names, wanted)
	if err != nil {
		return nil, "", err
	}
	var tag *name.Tag
	if len(manifests) > 1 {
		t, err := name.NewTag(found)
		if err != nil {
			return nil, "", err
		}
		tag = &t
	}
	img, err := tarball.Image(opener, tag)
	return img, found, err
}

// selectImage returns the index of the only image, or else of the wanted one. names lists the names of each image.
func selectImage(names [][]string, wanted string) (index int, found string, err error) {
	if want, err := PushedName(wanted); err == nil {
		for i, all := range names {
			for _, n := range all {
				if got, err := PushedName(n); err == nil && got == want {
					return i, n, nil
				}
			}
		}
	}
	if len(names) != 1 {
		return 0, "", fmt.Errorf("the archive contains %d images, with the names %q: specify one of them",
			len(names), slices.Concat(names...))
	}
	if len(names[0]) > 0 {
		found = names[0][0]
	}
	return 0, found, nil
}
