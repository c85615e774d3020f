package image

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"
	"uuid"

	"muster/isolate"
)

const (
	failuresBeforeVerify = 3
	// verifyPause is the time between two verifications of an image, as a multiple of the time that one takes.
	verifyPause = 1000
)

// failureCount counts the failed containers of an image since it was last verified.
type failureCount struct {
	count     int
	notBefore time.Time
}

// RecordFailure notes that a container has failed. After repeated failures, the layers of its images are verified in
// the background. The next container then unpacks the damaged ones again.
func (s *Store) RecordFailure(id isolate.ID) {
	images := s.imagesOf(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, img := range images {
		f := s.failures[img.ID]
		if f.count++; f.count >= failuresBeforeVerify && time.Now().After(f.notBefore) && !s.verifying {
			s.verifying = true
			unpin := s.pinLocked(img.ID)
			s.removals.Go(func() { defer unpin(); s.verifyImage(img) })
		}
		s.failures[img.ID] = f
	}
}

func (s *Store) verifyImage(img *Image) {
	began := time.Now()
	for _, chain := range img.Layers {
		if err := s.verifyLayer(chain); err != nil && !s.closed.Load() {
			s.log.Warn("failed to verify an image layer", "layer", chain, "err", err)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.verifying = false; s.catalog.Images[img.ID] != nil {
		s.failures[img.ID] = failureCount{notBefore: time.Now().Add(verifyPause * time.Since(began))}
	}
}

func (s *Store) verifyLayer(chain string) error {
	info, err := s.layer(chain)
	if err != nil || info.Checksum == "" {
		return err
	}
	sum, err := s.checksumTree(filepath.Join(s.layerDir(chain), "fs"))
	if err == nil && sum == info.Checksum || err != nil && !errors.Is(err, syscall.EIO) {
		return err
	}
	s.log.Warn("an image layer is damaged and will be unpacked again; the disk may be failing", "layer", chain)
	return s.retireLayer(chain)
}

// checksumTree returns a checksum of the names and contents of the regular files below root.
func (s *Store) checksumTree(root string) (string, error) {
	sum, buffer := crc32.NewIEEE(), make([]byte, 64<<10)
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if s.closed.Load() {
			return fs.ErrClosed
		}
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		n, err := io.CopyBuffer(sum, struct{ io.Reader }{f}, buffer) // File.WriteTo would allocate another buffer
		fmt.Fprintln(sum, path[len(root):], n)
		return err
	})
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%08x", sum.Sum32()), nil
}

// retireLayer drops the images that have a damaged layer, and renames it. Containers that have it mounted keep running.
func (s *Store) retireLayer(chain string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	isAffected := func(id string) bool {
		return s.catalog.Images[id] == nil || slices.Contains(s.catalog.Images[id].Layers, chain)
	}
	for id, u := range s.uses {
		if slices.ContainsFunc(u.Images, isAffected) { // from now on, mayBeMounted protects its layers
			if err := os.RemoveAll(s.path("containers", string(id), "use.json")); err != nil {
				return err
			}
			s.uses[id] = use{}
		}
	}
	for id := range s.catalog.Images {
		if isAffected(id) {
			s.dropImage(id)
		}
	}
	return os.Rename(s.layerDir(chain), s.path("layers", "damaged-"+uuid.New().String()))
}

// mayBeMounted reports whether a layer is older than a container whose images are unknown. The caller must hold mu.
func (s *Store) mayBeMounted(layerDir string) bool {
	isUnknown := func(id string) bool { return s.catalog.Images[id] == nil }
	for id, u := range s.uses {
		if len(u.Images) > 0 && !slices.ContainsFunc(u.Images, isUnknown) {
			continue
		}
		container, err := os.Stat(s.path("containers", string(id)))
		layer, layerErr := os.Stat(s.path("layers", layerDir, "layer.json"))
		if err != nil || layerErr != nil || !layer.ModTime().After(container.ModTime()) {
			return true
		}
	}
	return false
}
