package images

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"muster/isolate/image/blob"
	"muster/isolate/image/format"
)

// lookupTimeout limits how long a pull waits for the leader before the client can try the image's own registry.
const lookupTimeout = 5 * time.Second

// Mirror serves pushed images through the pull endpoints of the OCI distribution specification. The query parameter ns
// names the image registry that the client would otherwise pull from, as containerd sends it to a mirror.
type Mirror struct {
	Store Store
	// List returns at least the images of a repository.
	List func(ctx context.Context, repository string) ([]ImageStatus, error)
}

func (m Mirror) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		writeError(w, http.StatusMethodNotAllowed, "UNSUPPORTED", "this endpoint is read-only: use `muster image push`")
		return
	}
	if r.URL.Path == "/v2/" {
		return
	}
	request, err := parsePull(r.URL.Path, r.URL.Query().Get("ns"))
	if err != nil {
		writeError(w, http.StatusNotFound, "NAME_INVALID", err.Error())
		return
	}
	if err := m.serve(w, r, request); err != nil {
		writeError(w, http.StatusServiceUnavailable, "UNAVAILABLE", err.Error())
	}
}

func (m Mirror) serve(w http.ResponseWriter, r *http.Request, request pullRequest) error {
	ctx, cancel := context.WithTimeout(r.Context(), lookupTimeout)
	defer cancel()
	images, err := m.List(ctx, request.repository)
	if err != nil {
		return fmt.Errorf("look up %s: %w", request.repository, err)
	}
	ref, found := request.find(images)
	if !found {
		code := "BLOB_UNKNOWN"
		if request.manifest {
			code = "MANIFEST_UNKNOWN"
		}
		message := fmt.Sprintf("%q of %s was not pushed to the cluster", request.reference, request.repository)
		writeError(w, http.StatusNotFound, code, message)
		return nil
	}
	defer m.Store.Blobs().Pin(ref)()
	if err := m.Store.FetchBlob(r.Context(), ref, HoldersOf(ref, images)); err != nil {
		return fmt.Errorf("fetch blob %s: %w", ref.Digest, err)
	}
	f, err := m.Store.Blobs().Open(ref)
	if err != nil {
		return err
	}
	defer f.Close()
	mediaType := "application/octet-stream"
	if request.manifest {
		if mediaType, err = manifestType(f); err != nil {
			return fmt.Errorf("manifest %s: %w", ref.Digest, err)
		}
	}
	w.Header().Set("Content-Type", mediaType)
	w.Header().Set("Docker-Content-Digest", ref.Digest)
	http.ServeContent(w, r, "", time.Time{}, io.NewSectionReader(f, 0, ref.Size))
	return nil
}

// pullRequest is a request for a manifest or another blob.
type pullRequest struct {
	repository string // as returned by Image.Repository
	manifest   bool
	reference  string // a tag or a digest
}

func parsePull(urlPath, registry string) (pullRequest, error) {
	parts := strings.Split(strings.TrimPrefix(urlPath, "/v2/"), "/")
	kind := len(parts) - 2
	if kind < 1 || parts[kind] != "manifests" && parts[kind] != "blobs" {
		return pullRequest{}, fmt.Errorf("path %q: want /v2/NAME/manifests/REFERENCE or /v2/NAME/blobs/DIGEST", urlPath)
	}
	name, err := format.PushedName(path.Join(registry, path.Join(parts[:kind]...)) + ":latest")
	if err != nil {
		return pullRequest{}, err
	}
	repository := Image{Name: name}.Repository()
	return pullRequest{repository: repository, manifest: parts[kind] == "manifests", reference: parts[kind+1]}, nil
}

// find returns the requested blob if it belongs to an image of the requested repository.
func (p pullRequest) find(images []ImageStatus) (blob.Ref, bool) {
	for _, img := range images {
		i := slices.IndexFunc(img.Blobs, func(r blob.Ref) bool { return r.Digest == p.reference })
		switch {
		case img.Repository() != p.repository:
		case p.manifest && (i == 0 || img.Name == p.repository+":"+p.reference):
			return img.Blobs[0], true
		case !p.manifest && i >= 0:
			return img.Blobs[i], true
		}
	}
	return blob.Ref{}, false
}

// manifestType returns the media type of a manifest. Only OCI manifests may omit it.
func manifestType(r io.Reader) (string, error) {
	var manifest struct{ MediaType string }
	err := json.NewDecoder(r).Decode(&manifest)
	return cmp.Or(manifest.MediaType, "application/vnd.oci.image.manifest.v1+json"), err
}

func writeError(w http.ResponseWriter, status int, code, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	body := map[string][]map[string]string{"errors": {{"code": code, "message": message}}}
	_ = json.NewEncoder(w).Encode(body) // fails only if the client has disconnected
}
