package logapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"sync"

	"muster/node/api/logstream"
)

// merge reads the files of a request from their agents. It sorts the existing output, and then passes on new output as
// it arrives.
func (a *API) merge(r *http.Request, req logstream.Request, send sendFunc) error {
	ctx, cancel := context.WithCancelCause(r.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel(nil)

	merged := make(chan struct{})
	slots := make(chan struct{}, maxConnecting)
	var streams []*agentStream
	for _, files := range groupByAgent(req.Files) {
		s := &agentStream{
			api: a, caller: r, slots: slots, selection: req, files: files,
			existing: make(chan logstream.Frame), merged: merged, sendNew: send,
		}
		streams = append(streams, s)
		running.Go(func() {
			if err := s.run(ctx); err != nil {
				cancel(err)
			}
		})
	}

	if err := mergeExisting(ctx, req.Files, streams, send); err != nil {
		return err
	}
	if err := send(logstream.Frame{Type: logstream.Current}); err != nil {
		return err
	}
	close(merged)

	running.Wait()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return send(logstream.Frame{Type: logstream.Finished})
}

// groupByAgent returns the files of each agent, sorted by Order.
func groupByAgent(files []logstream.File) (groups [][]*remoteFile) {
	indexes := map[string]int{}
	for i, f := range files {
		if _, known := indexes[f.Agent]; !known {
			indexes[f.Agent] = len(groups)
			groups = append(groups, nil)
		}
		at := indexes[f.Agent]
		groups[at] = append(groups[at], &remoteFile{File: f, index: i})
	}
	for _, group := range groups {
		slices.SortStableFunc(group, func(a, b *remoteFile) int { return cmp.Compare(a.Order, b.Order) })
	}
	return groups
}

// mergeExisting merges the agents' sorted frames. It holds one frame of each agent.
func mergeExisting(ctx context.Context, files []logstream.File, streams []*agentStream, send sendFunc) error {
	type head struct {
		logstream.Frame
		rest <-chan logstream.Frame
	}
	compare := func(a, b head) int {
		byOrder := cmp.Compare(files[a.File].Order, files[b.File].Order)
		return cmp.Or(byOrder, cmp.Compare(a.Time, b.Time), cmp.Compare(a.File, b.File))
	}

	var heads []head // sorted
	advance := func(frames <-chan logstream.Frame) {
		select {
		case <-ctx.Done():
		case frame, ok := <-frames:
			if ok {
				at, _ := slices.BinarySearchFunc(heads, head{frame, frames}, compare)
				heads = slices.Insert(heads, at, head{frame, frames})
			}
		}
	}
	for _, s := range streams {
		advance(s.existing)
	}

	for len(heads) > 0 && ctx.Err() == nil {
		oldest := heads[0]
		heads = slices.Delete(heads, 0, 1)
		if err := send(oldest.Frame); err != nil {
			return err
		}
		advance(oldest.rest)
	}
	return context.Cause(ctx)
}
