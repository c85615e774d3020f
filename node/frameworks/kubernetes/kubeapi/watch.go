package kubeapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/node/frameworks/kubernetes/object"
)

const (
	pageSize      = 500
	watchDuration = 5 * time.Minute // the server then closes the stream, and the client opens another
)

// Watch passes all objects of a collection to observe, and then their changes. Changes that arrive while observe runs
// form the next batch. Watch returns only with an error; the caller must then start again.
func Watch[T any](ctx context.Context, c Client, path string, observe func(object.Changes[T]) error) error {
	all, version, err := list[T](ctx, c, path)
	if err != nil {
		return err
	}
	if err := observe(object.Changes[T]{Complete: true, Events: all}); err != nil {
		return err
	}
	events := make(chan object.Event[T], pageSize)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() (err error) {
		defer close(events)
		for err == nil {
			version, err = stream(ctx, c, path, version, events)
		}
		return fmt.Errorf("watch %s: %w", path, err)
	})
	g.Go(func() error {
		for first := range events {
			batch := []object.Event[T]{first}
			for range len(events) {
				batch = append(batch, <-events)
			}
			if err := observe(object.Changes[T]{Events: batch}); err != nil {
				return err
			}
		}
		return nil
	})
	return g.Wait()
}

// withQuery adds parameters to a path, which may already have a selector.
func withQuery(path, query string) string {
	if strings.Contains(path, "?") {
		return path + "&" + query
	}
	return path + "?" + query
}

// position is the part of the metadata from which a list or a watch continues.
type position struct {
	Metadata struct {
		ResourceVersion string `json:"resourceVersion"`
		Continue        string `json:"continue"`
	} `json:"metadata"`
}

func list[T any](ctx context.Context, c Client, path string) (all []object.Event[T], version string, err error) {
	for next := ""; ; {
		var page struct {
			position
			Items []*T `json:"items"`
		}
		if err := c.Get(ctx, withQuery(path, fmt.Sprintf("limit=%d&continue=%s", pageSize, next)), &page); err != nil {
			return nil, "", err
		}
		for _, item := range page.Items {
			all = append(all, object.Event[T]{Object: item})
		}
		if next = url.QueryEscape(page.Metadata.Continue); next == "" {
			return all, page.Metadata.ResourceVersion, nil
		}
	}
}

// stream reads one watch response to its end, and returns the last resource version.
func stream[T any](ctx context.Context, c Client, path, version string, out chan<- object.Event[T]) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, watchDuration+requestTimeout)
	defer cancel()
	start := time.Now()
	query := fmt.Sprintf("watch=true&allowWatchBookmarks=true&timeoutSeconds=%.0f&resourceVersion=%s",
		watchDuration.Seconds(), url.QueryEscape(version))
	body, err := c.open(ctx, http.MethodGet, withQuery(path, query), nil)
	if err != nil {
		return "", err
	}
	defer body.Close()
	for decoder := json.NewDecoder(body); ; {
		var event struct {
			Type   string          `json:"type"`
			Object json.RawMessage `json:"object"`
		}
		// A stream that closes immediately is an error, so that the caller backs off.
		if err := decoder.Decode(&event); errors.Is(err, io.EOF) && time.Since(start) > time.Second {
			return version, nil
		} else if err != nil {
			return "", err
		}
		if event.Type == "ERROR" {
			status := &Status{}
			return "", errors.Join(json.Unmarshal(event.Object, status), status)
		}
		var at position
		item := new(T)
		if err := errors.Join(json.Unmarshal(event.Object, &at), json.Unmarshal(event.Object, item)); err != nil {
			return "", err
		}
		if version = at.Metadata.ResourceVersion; event.Type == "BOOKMARK" {
			continue
		}
		select {
		case out <- object.Event[T]{Object: item, Deleted: event.Type == "DELETED"}:
		case <-ctx.Done():
			return "", context.Cause(ctx)
		}
	}
}
