package images

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate/image"
	"muster/isolate/image/format"
	"muster/node/feature"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

const tagLookupTimeout = image.ResolveTimeout + 5*time.Second

// LookupPushed returns the pushed image with a name, which need not be canonical, or nil. It must be called on the
// leader.
func (f *Feature) LookupPushed(name string) *Image {
	canonical, err := format.PushedName(name)
	if err != nil {
		return nil
	}
	return f.Catalog.Lookup(canonical)
}

// ResolveTag resolves the image of a result of placement.ImageTasks. peers are trusted nodes that could run the task,
// best first. With preferCached, their cached copies take precedence over the image registry. It must be called on the
// leader, which also queries the image registry itself.
func (f *Feature) ResolveTag(
	ctx context.Context, t *mesos.TaskInfo, peers []string, preferCached bool,
) tasklabel.ImagePin {
	name := cmp.Or(imagesOf(t.GetContainer())...)
	if img := f.LookupPushed(name); img != nil {
		return tasklabel.ImagePin{Name: name, Digest: img.Digest()}
	}
	var queries sync.WaitGroup
	defer queries.Wait()
	ctx, cancel := context.WithTimeout(ctx, tagLookupTimeout)
	defer cancel()
	all := peers
	if self := string(f.cfg.Mesh.ID()); !slices.Contains(peers, self) {
		all = append(slices.Clip(peers), self)
	}
	results := make([]chan image.TagDigests, len(all))
	for n, peer := range all {
		results[n] = make(chan image.TagDigests, 1)
		queries.Go(func() {
			d, err := f.resolveOn(ctx, peer, t)
			if err != nil {
				d.Error = err.Error()
			}
			if n >= len(peers) {
				d.Cached = "" // the nodes that run the task may have no way to get this copy
			}
			results[n] <- d
		})
	}
	return choosePin(name, results, preferCached)
}

// choosePin returns the first digest from an image registry, or else the first cached one, or else the first error.
func choosePin(name string, results []chan image.TagDigests, preferCached bool) tasklabel.ImagePin {
	var cached, failed tasklabel.ImagePin
	for _, result := range results {
		d := <-result
		if preferCached {
			d.Current = cmp.Or(d.Cached, d.Current)
		}
		switch reason := fmt.Sprintf("%.300s", trimStartError(d.Error)); {
		case d.Current != "":
			return tasklabel.ImagePin{Name: name, Digest: d.Current, Repository: d.Repository}
		case d.Cached != "":
			cached = cmp.Or(cached,
				tasklabel.ImagePin{Name: name, Digest: d.Cached, Repository: d.Repository, Reason: reason})
		default:
			failed = cmp.Or(failed, tasklabel.ImagePin{Name: name, Reason: reason})
		}
	}
	return cmp.Or(cached, failed)
}

// ResolveCachedTag is like ResolveTag, but returns a digest only if all peers have cached it for the tag.
func (f *Feature) ResolveCachedTag(ctx context.Context, t *mesos.TaskInfo, peers []string) tasklabel.ImagePin {
	ctx, cancel := context.WithTimeout(ctx, tagLookupTimeout)
	defer cancel()
	name, results := cmp.Or(imagesOf(t.GetContainer())...), make([]image.TagDigests, len(peers))
	var queries sync.WaitGroup
	for n, peer := range peers {
		queries.Go(func() {
			var err error
			if results[n], err = f.resolveOn(ctx, peer, t); err != nil {
				f.cfg.Log.Warn("failed to get a node's cached digest", "image", name, "peer", peer, "err", err)
			}
		})
	}
	queries.Wait()
	return commonCachedPin(name, results)
}

func commonCachedPin(name string, results []image.TagDigests) tasklabel.ImagePin {
	differs := func(d image.TagDigests) bool { return d.Cached == "" || d.Cached != results[0].Cached }
	if len(results) == 0 || slices.ContainsFunc(results, differs) {
		return tasklabel.ImagePin{Name: name}
	}
	return tasklabel.ImagePin{Name: name, Digest: results[0].Cached, Repository: results[0].Repository}
}

func (f *Feature) resolveOn(ctx context.Context, peer string, t *mesos.TaskInfo) (d image.TagDigests, err error) {
	err = f.queryAboutTask(ctx, peer, resolvePath, t, &d)
	return d, err
}

// queryAboutTask sends a task with its pull credentials to a peer, and decodes the JSON response into result.
func (f *Feature) queryAboutTask(ctx context.Context, peer, path string, t *mesos.TaskInfo, result any) error {
	tasks, err := f.cfg.Credentials.WithPullCredentials([]*mesos.TaskInfo{t})
	if err != nil {
		return err
	}
	body, err := proto.Marshal(tasks[0])
	if err != nil {
		return err
	}
	body, err = f.cfg.Client.Send(ctx, feature.Request{Method: http.MethodPost, Path: path, Peer: peer}, body)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, result)
}

// readTask decodes the request of queryAboutTask.
func readTask(r *http.Request) (*mesos.TaskInfo, error) {
	var t mesos.TaskInfo
	body, err := io.ReadAll(r.Body)
	if err == nil {
		err = proto.Unmarshal(body, &t)
	}
	if err != nil {
		return nil, &feature.Error{Status: http.StatusBadRequest, Err: err}
	}
	return &t, nil
}

// serveResolve resolves the image of a task.
func (f *Feature) serveResolve(r *http.Request) (any, error) {
	t, err := readTask(r)
	if err != nil {
		return nil, err
	}
	d, err := f.cfg.Cache.ResolveTag(r.Context(), f.specOf(t))
	if err != nil {
		d.Error = err.Error()
	}
	return d, nil
}
