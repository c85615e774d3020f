package image

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/isolate/image/blob"
	"muster/isolate/isolatetest/registry"
)

// breaking is a ResponseWriter that aborts the connection after a given number of bytes.
type breaking struct {
	http.ResponseWriter
	left int
}

func (b *breaking) Write(p []byte) (int, error) {
	n, err := b.ResponseWriter.Write(p[:min(len(p), b.left)])
	if b.left -= n; n < len(p) {
		_ = http.NewResponseController(b.ResponseWriter).Flush() // the client may have disconnected
		panic(http.ErrAbortHandler)
	}
	return n, err
}

func TestInterruptedDownloadResumes(t *testing.T) {
	layer := bytes.Repeat([]byte("0123456789abc"), 10_000)
	for name, c := range map[string]struct {
		ranges bool
		asked  int32
		err    error
	}{
		// The layer arrives in five parts, with failed attempts in between.
		"registry supports range requests":         {true, 9, nil},
		"registry does not support range requests": {false, 3, io.ErrUnexpectedEOF},
	} {
		t.Run(name, func(t *testing.T) {
			var asked atomic.Int32
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if asked.Add(1)%2 == 0 {
					panic(http.ErrAbortHandler)
				}
				if !c.ranges {
					r.Header.Del("Range")
				}
				http.ServeContent(&breaking{w, 30_000}, r, "layer", time.Time{}, bytes.NewReader(layer))
			}))
			defer server.Close()
			w := newRegistryTransport(nil, 3*time.Second)
			defer w.close()
			response, err := (&http.Client{Transport: w}).Get(server.URL)
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			got, err := io.ReadAll(response.Body)
			if !errors.Is(err, c.err) || err == nil && !bytes.Equal(got, layer) || asked.Load() != c.asked {
				t.Errorf("read %d of %d bytes in %d requests with error %v, want %d requests and error %v",
					len(got), len(layer), asked.Load(), err, c.asked, c.err)
			}
		})
	}
}

// pushLayer pushes an image with one layer. It returns the image's name, and the layer's digest and content.
func pushLayer(t *testing.T, r *registry.Registry) (image, digest string, content []byte) {
	t.Helper()
	layer := text(t, "a", strings.Repeat("abc", 1000))
	img := registry.Image(t, v1.Config{}, layer)
	body, err := layer.Compressed()
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	if content, err = io.ReadAll(body); err != nil {
		t.Fatal(err)
	}
	digest, _ = layerDigest(t, img, 0)
	return r.Push("app:1", img), digest, content
}

func TestDownloadOutlastsTokensAndSignedURLs(t *testing.T) {
	for name, hosting := range map[string]registry.Hosting{"token": {}, "signed URL": {RedirectBlobs: true}} {
		t.Run(name, func(t *testing.T) {
			r, s := registry.New(t), open(t, Config{StallTimeout: 2 * time.Second})
			image, digest, content := pushLayer(t, r)
			r.RequireTokens(hosting)

			// The first response stalls, and the others break. Access has expired after each of them.
			const parts = 2 * maxFailedDownloads
			var responses atomic.Int32
			r.Intercept = func(w http.ResponseWriter, q *http.Request) bool {
				if !strings.HasSuffix(q.URL.Path, digest) {
					return false
				}
				r.Expire()
				if responses.Add(1) == 1 {
					defer func() { <-q.Context().Done() }()
				}
				http.ServeContent(&breaking{w, len(content)/parts + 1}, q, "", time.Time{}, bytes.NewReader(content))
				return true
			}

			s.mustPull(t, Request{Name: image})
			if n := responses.Load(); n != parts {
				t.Errorf("the layer arrived in %d responses, want %d", n, parts)
			}
		})
	}
}

func TestCorruptDownloadIsNotRepeatedForever(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	image, digest, content := pushLayer(t, r)
	r.RequireTokens(registry.Hosting{RedirectBlobs: true})
	var responses atomic.Int32
	r.Intercept = func(w http.ResponseWriter, q *http.Request) bool {
		if !strings.HasSuffix(q.URL.Path, digest) {
			return false
		}
		r.Expire()
		responses.Add(1)
		zeros := bytes.NewReader(make([]byte, len(content)))
		http.ServeContent(&breaking{w, len(content)/2 + 1}, q, "", time.Time{}, zeros)
		return true
	}

	_, err := s.Pull(t.Context(), Request{Name: image})
	if n := responses.Load(); !errors.Is(err, blob.ErrCorrupt) || n != 2*maxFailedDownloads {
		t.Errorf("got %v after %d responses, want ErrCorrupt after %d", err, n, 2*maxFailedDownloads)
	}
}
