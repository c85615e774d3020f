package images

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"syscall"

	"muster/isolate/image/blob"
	"muster/isolate/image/format"
	"muster/node/feature"
)

// planUpload serves POST /muster/v1/images/uploads. The body lists blobs. The response has, for each of them, the
// number of bytes that need not be uploaded.
func (f *Feature) planUpload(w http.ResponseWriter, r *http.Request) error {
	var refs []blob.Ref
	if err := json.NewDecoder(r.Body).Decode(&refs); err != nil {
		return feature.Errorf(http.StatusBadRequest, "body: %w", err)
	}
	group := f.callerGroup(r)
	existing, err := f.listForGroup(r.Context(), group)
	if err != nil {
		return &feature.Error{Status: http.StatusServiceUnavailable, Err: err}
	}
	for i := range refs {
		refs[i].Scope = blob.PushedScope
		if err := refs[i].Check(); err != nil {
			return &feature.Error{Status: http.StatusBadRequest, Err: err}
		}
	}

	blobs, present := f.cfg.Cache.Blobs(), make([]int64, len(refs))
	f.pushes.begin(blobs, group, refs) // first, so that the response stays true
	for i, ref := range refs {
		// A partial blob needs at least one more chunk, which verifies it.
		present[i] = min(blobs.StoredBytes(ref), max(ref.Size-1, 0))
		if blobs.Has(ref.Key()) || len(HoldersOf(ref, existing)) > 0 {
			present[i] = ref.Size
		}
		present[i] = min(present[i], f.provenBytes(group, ref, existing))
	}
	return feature.WriteJSON(w, present)
}

// pushedBlob returns the blob that the query parameters digest and size identify.
func pushedBlob(r *http.Request) (ref blob.Ref, err error) {
	ref = blob.Ref{Scope: blob.PushedScope, Digest: r.URL.Query().Get("digest")}
	if ref.Size, err = byteCount(r, "size"); err != nil {
		return ref, err
	}
	return ref, ref.Check()
}

func byteCount(r *http.Request, parameter string) (int64, error) {
	n, err := strconv.ParseUint(r.URL.Query().Get(parameter), 10, 63)
	if err != nil {
		return 0, fmt.Errorf("%s: %q is not a number of bytes", parameter, r.URL.Query().Get(parameter))
	}
	return int64(n), nil
}

// uploadChunk serves PUT /muster/v1/images/uploads?digest=…&size=…&offset=…
func (f *Feature) uploadChunk(w http.ResponseWriter, r *http.Request) error {
	ref, err := pushedBlob(r)
	offset, offsetErr := byteCount(r, "offset")
	if err = errors.Join(err, offsetErr); err != nil {
		return &feature.Error{Status: http.StatusBadRequest, Err: err}
	}
	body, err := f.recordChunk(r, ref, offset)
	if err != nil {
		return &feature.Error{Status: http.StatusBadRequest, Err: err}
	}
	store, ctx, group := f.cfg.Cache, r.Context(), f.callerGroup(r)
	f.pushes.extend(group, ref)
	defer store.Blobs().Pin(ref)()
	err = store.Blobs().Fetch(ctx, ref, func(d *blob.Download) error {
		if offset > d.Offset() {
			return fmt.Errorf("offset: %d is beyond the %d bytes that this node has: push again", offset, d.Offset())
		}
		if err := store.EnsureFreeSpace(ctx, ref.Size-d.Offset()); err != nil {
			return err
		}
		_, err := io.CopyN(io.Discard, body, d.Offset()-offset) // a concurrent push may be ahead
		if err == nil {
			err = d.Append(ctx, body)
		}
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil // more chunks follow
		}
		return err
	})
	if errors.Is(err, syscall.ENOSPC) {
		f.pushes.release(group, ref) // the push has failed, and tasks may need the space
		return feature.Errorf(http.StatusInsufficientStorage, "the disk of node %s is full: %w", f.cfg.Node, err)
	}
	if err == nil {
		_, err = io.Copy(io.Discard, body)
	}
	if err != nil {
		return &feature.Error{Status: http.StatusBadRequest, Err: err}
	}
	return feature.WriteJSON(w, struct{}{})
}

// recordChunk credits the body of an upload to the caller's group, and returns a reader of that body.
func (f *Feature) recordChunk(r *http.Request, ref blob.Ref, offset int64) (io.Reader, error) {
	group := f.callerGroup(r)
	if group == "" {
		return r.Body, nil
	}
	chunk, err := io.ReadAll(r.Body) // the route limits its size
	if err != nil {
		return nil, err
	}
	return bytes.NewReader(chunk), f.uploads.add(group, ref, offset, chunk)
}

// ambiguousElement is checked only for a push, so that stored images with such names can still be used and removed.
var ambiguousElement = regexp.MustCompile(`/\.{0,2}[/:]`)

// publishImage serves POST /muster/v1/images/push?name=…&digest=…&size=…, where digest and size identify the manifest.
func (f *Feature) publishImage(w http.ResponseWriter, r *http.Request) error {
	manifest, err := pushedBlob(r)
	name, nameErr := format.PushedName(r.URL.Query().Get("name"))
	if nameErr == nil && ambiguousElement.MatchString(name) {
		nameErr = fmt.Errorf(`image name %q: a path element may not be empty, "." or ".."`, name)
	}
	if err = errors.Join(err, nameErr); err != nil {
		return &feature.Error{Status: http.StatusBadRequest, Err: err}
	}
	return streamEvents(w, r, progressInterval, func(ctx context.Context, _ func(done, total int64)) (string, error) {
		group := f.callerGroup(r)
		f.pushes.extend(group, manifest)
		existing, err := f.listForGroup(ctx, group)
		if err == nil { // before the manifest is read, because errors name its blobs
			err = f.checkPossession(group, existing, manifest)
		}
		if err != nil {
			return "", err
		}
		img, err := f.holder.Publish(ctx, name, manifest, existing, func(img Image) error {
			if err := f.checkPossession(group, existing, img.Blobs...); err != nil {
				return err
			}
			img.ShortName = r.URL.Query().Get("shortName") == "true"
			return f.put(ctx, img, r)
		})
		if err == nil { // the blobs are held now
			f.pushes.release(group, manifest)
		}
		return img.ID, err
	})
}
