package imageclient

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/isolate/image/blob"
	"muster/isolate/image/format"
	"muster/node/apitypes"
	"muster/node/client"
)

// PushResult is the JSON output of `muster image push`.
type PushResult struct {
	apitypes.PushedImage
	Uploaded int64 `json:"uploaded"` // bytes
}

// Open is openImage for the given platform, or else for that of most nodes. scratch is a temporary directory.
func Open(c *cobra.Command, nodes *client.Client, source, name, platform, scratch string) (v1.Image, string, error) {
	choice, err := newPlatformChoice(c, nodes, platform)
	if err != nil {
		return nil, "", err
	}
	img, canonical, err := openImage(c.Context(), source, name, scratch, choice.architectures()...)
	if err == nil {
		err = choice.check(c, img)
	}
	return img, canonical, err
}

// openImage opens the image that the user has specified, and returns it with its canonical name.
func openImage(ctx context.Context, source, name, scratch string, architectures ...string) (v1.Image, string, error) {
	if _, err := format.PushedName(name); name != "" && err != nil {
		return nil, "", fmt.Errorf("--name: %w", err)
	}
	path := source
	if info, statErr := os.Stat(source); statErr != nil || info.IsDir() && !isLayout(source) {
		if _, err := format.PushedName(source); err != nil || strings.HasPrefix(source, "-") {
			return nil, "", fmt.Errorf("%q is neither an archive nor an image name", source)
		}
		path, name = filepath.Join(scratch, "saved.tar"), cmp.Or(name, source)
		if err := saveLocalImage(ctx, source, path); err != nil {
			return nil, "", err
		}
	}
	img, found, err := format.OpenArchive(path, name, scratch, architectures...)
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", source, err)
	}
	if name == "" && found == "" {
		return nil, "", fmt.Errorf("%s: the image has no name: set one with --name", source)
	}
	name, err = format.PushedName(cmp.Or(name, found))
	return img, name, err
}

func isLayout(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "index.json"))
	return err == nil
}

// saveLocalImage exports an image from Docker or, failing that, from Podman.
func saveLocalImage(ctx context.Context, name, path string) error {
	var problems []string
	for _, tool := range []string{"docker", "podman"} {
		out, err := exec.CommandContext(ctx, tool, "save", "-o", path, name).CombinedOutput()
		switch {
		case err == nil:
			return nil
		case errors.Is(err, exec.ErrNotFound):
			problems = append(problems, tool+" is not installed")
		default:
			problems = append(problems, fmt.Sprintf("%s save: %s", tool, cmp.Or(strings.TrimSpace(string(out)), err.Error())))
		}
	}
	return fmt.Errorf("%q is neither a file nor a local image: %s", name, strings.Join(problems, "; "))
}

// Push stores an image under a canonical name, and waits up to timeout for its copies. A user in a group may
// use a short name.
func Push(
	c *cobra.Command, nodes *client.Client, img v1.Image, name string, timeout time.Duration,
) (PushResult, error) {
	var r PushResult
	name, isShort, err := NameInGroup(c.Context(), nodes, name)
	if err != nil {
		return r, err
	}

	ctx, bar := c.Context(), newProgressBar(c, "compressing "+ShortName(name))
	defer bar.clear()
	bar.show(0, 0)
	refs, err := format.BlobsOf(img, blob.PushedScope)
	if err != nil {
		return r, fmt.Errorf("read the image: %w", err)
	}
	query := blobQuery(refs[0])
	query.Set("name", name)
	if isShort {
		query.Set("shortName", "true")
	}
	err = cli.Transfer(ctx, func(ctx context.Context) error { // one node receives the blobs and publishes them
		defer bar.clear()
		bar.label = "uploading " + ShortName(name)
		uploaded, err := uploadMissing(ctx, nodes, img, refs, bar)
		if err != nil {
			return err
		}
		r.Uploaded = max(r.Uploaded, uploaded) // a repeated attempt may have nothing left to send
		bar.label = "verifying " + ShortName(name)
		_, err = followEvents(ctx, nodes, ImagesPath+"/push?"+query.Encode(), bar)
		if text, ok := errors.AsType[unavailableError](err); ok { // as if an upload had been rejected
			return &client.StatusError{Code: http.StatusServiceUnavailable, Text: string(text)}
		}
		return err
	})
	if err != nil {
		return r, err
	}

	began := time.Now()
	err = cli.Await(ctx, func() (bool, error) {
		var all []apitypes.PushedImage
		if err := nodes.GetJSON(ctx, PushedPath, &all); err != nil {
			return false, err
		}
		i := slices.IndexFunc(all, func(l apitypes.PushedImage) bool { return l.Name == name })
		if i < 0 {
			return false, fmt.Errorf("image %s was removed during the push", ShortName(name))
		}
		if r.PushedImage = all[i]; len(r.Nodes) >= r.Wanted {
			return true, nil
		}
		if time.Since(began) >= timeout {
			bar.clear()
			output.Notef(c, "muster: warning: the image has %d of %d copies; copying continues", len(r.Nodes), r.Wanted)
			return true, nil
		}
		bar.label = fmt.Sprintf("copying %s: %d of %d nodes", ShortName(name), len(r.Nodes), r.Wanted)
		bar.show(0, 0)
		return false, nil
	})
	return r, err
}

func blobQuery(r blob.Ref) url.Values {
	return url.Values{"digest": {r.Digest}, "size": {strconv.FormatInt(r.Size, 10)}}
}

// uploadMissing uploads the parts of the image's blobs that the cluster lacks, and returns their size.
func uploadMissing(
	ctx context.Context, nodes *client.Client, img v1.Image, refs []blob.Ref, bar *progressBar,
) (total int64, err error) {
	var present []int64
	if err := nodes.SendJSON(ctx, http.MethodPost, ImagesPath+"/uploads", refs, &present); err != nil {
		return 0, err
	}
	if len(present) != len(refs) {
		return 0, fmt.Errorf("the node reported %d blobs instead of %d", len(present), len(refs))
	}
	for i, r := range refs {
		if slices.Index(refs, r) < i {
			present[i] = r.Size // an image may repeat a layer
		}
		total += r.Size - present[i]
	}
	done := int64(0)
	chunks := &chunkSizer{size: firstChunk}
	for i, r := range refs {
		if present[i] == r.Size {
			continue
		}
		content, err := openBlob(img, i)
		if err == nil {
			err = upload(ctx, nodes, r, content, present[i], chunks, func(n int64) { done += n; bar.show(done, total) })
			err = errors.Join(err, content.Close())
		}
		if err != nil {
			return 0, err
		}
	}
	return total, nil
}

// openBlob opens element i of format.BlobsOf.
func openBlob(img v1.Image, i int) (io.ReadCloser, error) {
	if i < 2 {
		raw, err := []func() ([]byte, error){img.RawManifest, img.RawConfigFile}[i]()
		return io.NopCloser(bytes.NewReader(raw)), err
	}
	layers, err := img.Layers()
	if err != nil {
		return nil, err
	}
	return layers[i-2].Compressed()
}

// upload sends a blob from offset on.
func upload(
	ctx context.Context, nodes *client.Client, r blob.Ref, content io.Reader, offset int64,
	chunks *chunkSizer, sent func(n int64),
) error {
	if _, err := io.CopyN(io.Discard, content, offset); err != nil {
		return fmt.Errorf("read blob %s: %w", r.Digest, err)
	}
	for offset < r.Size {
		chunk := make([]byte, min(chunks.size, r.Size-offset))
		if _, err := io.ReadFull(content, chunk); err != nil {
			return fmt.Errorf("read blob %s: %w", r.Digest, err)
		}
		query, began := blobQuery(r), time.Now()
		query.Set("offset", strconv.FormatInt(offset, 10))
		response, err := nodes.Send(ctx, http.MethodPut, ImagesPath+"/uploads?"+query.Encode(), chunk)
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, response)
		if err = errors.Join(err, response.Close()); err != nil {
			return err
		}
		offset += int64(len(chunk))
		sent(int64(len(chunk)))
		chunks.record(int64(len(chunk)), time.Since(began))
	}
	return nil
}
