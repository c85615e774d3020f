package image

import (
	"bytes"
	"io"
	"runtime"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/isolate/isolatetest/registry"
)

func TestLayersWithLargeWindowsAreUnpackedOneAtATime(t *testing.T) {
	const window64MB = (26 - 10) << 3
	frame := []byte{0x28, 0xb5, 0x2f, 0xfd, 0, window64MB, 3, 0x20, 0, 0} // 1024 zeros, which are an empty archive
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(frame)), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	s, name := open(t, Config{}), registry.New(t).Push("app:1", registry.Image(t, v1.Config{}, layer))
	unlock, err := s.unpacks.lock(t.Context(), largeWindowKey)
	if err != nil {
		t.Fatal(err)
	}
	waited := make(chan bool, 1)
	go func() {
		defer unlock()
		for ; len(waited) == 0 && t.Context().Err() == nil; runtime.Gosched() {
			s.unpacks.mu.Lock()
			if s.unpacks.held[largeWindowKey].users > 1 {
				waited <- true
			}
			s.unpacks.mu.Unlock()
		}
	}()
	if s.mustPull(t, Request{Name: name}); len(waited) == 0 {
		t.Error("the pull did not wait for the other layer")
	}
}
