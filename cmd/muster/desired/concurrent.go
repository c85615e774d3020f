package desired

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"muster/node/client"
)

// concurrency is the maximum number of requests in flight for the objects of one kind.
type concurrency int

const (
	sequential concurrency = 1
	concurrent concurrency = client.ReusedConnections
)

// forEach calls do with the numbers from 0 to n-1, and waits for the calls. If one returns false, all calls with lower
// numbers are still made, but those with higher numbers may be skipped.
func (limit concurrency) forEach(n int, do func(i int) (proceed bool)) {
	var calls errgroup.Group
	var stoppedAt atomic.Pointer[int]
	calls.SetLimit(int(limit))
	for i := range n {
		calls.Go(func() error {
			if at := stoppedAt.Load(); at != nil && *at < i {
				return nil
			}
			if !do(i) {
				stoppedAt.CompareAndSwap(nil, &i)
			}
			return nil
		})
	}
	_ = calls.Wait() // no call returns an error
}

// inDependencyOrder calls do for each change, after the changes that it is known to wait for. The cluster rejects a
// change that comes too early for another reason, so the failed ones are retried in order as long as others succeed.
func inDependencyOrder(changes []change, limit concurrency, do func(change) error) error {
	for {
		results := make([]error, len(changes))
		for _, wave := range waves(changes) {
			limit.forEach(len(wave), func(i int) bool {
				results[wave[i]] = do(changes[wave[i]])
				return true
			})
		}

		var failed []change
		var errs []error
		for i, err := range results {
			if err != nil {
				failed = append(failed, changes[i])
				errs = append(errs, fmt.Errorf("%v: %w", changes[i], describe(err)))
			}
		}
		if len(failed) == len(changes) {
			return errors.Join(errs...)
		}
		changes, limit = failed, sequential
	}
}

// waves groups the indexes of changes, so that each change waits only for those of earlier groups. A cycle ends up in
// the last group, and the cluster decides on it.
func waves(changes []change) (all [][]int) {
	pending := map[string]bool{}
	remaining := make([]int, len(changes))
	for i, c := range changes {
		pending[c.String()] = true
		remaining[i] = i
	}

	for len(remaining) > 0 {
		var ready, waiting []int
		for _, i := range remaining {
			if slices.ContainsFunc(changes[i].waitsFor, func(other string) bool { return pending[other] }) {
				waiting = append(waiting, i)
			} else {
				ready = append(ready, i)
			}
		}
		if len(ready) == 0 {
			return append(all, waiting)
		}
		for _, i := range ready {
			delete(pending, changes[i].String())
		}
		all, remaining = append(all, ready), waiting
	}
	return all
}

// listsByDir holds the paths of the largest lists that the plan for a subdirectory needs.
var listsByDir = map[string][]string{
	"configs":  {configListPath, appListPath, jobListPath},
	"services": {appListPath},
	"jobs":     {jobListPath},
}

// prefetchedList is the result of a request. Its other fields are valid once done is closed.
type prefetchedList struct {
	done chan struct{}
	text json.RawMessage
	err  error
}

// prefetchLists starts to request lists, so that they arrive while the files are parsed. The next get of each path
// returns its result. The caller must call stop, which discards the unused results.
func (s *session) prefetchLists() (stop func()) {
	ctx, cancel := context.WithCancel(s.cmd.Context())
	var requests sync.WaitGroup
	for dir, paths := range listsByDir {
		if _, err := os.Stat(filepath.Join(s.dir, dir)); err != nil {
			continue // readDirectory reports the error, unless the subdirectory does not exist
		}
		for _, path := range paths {
			list := &prefetchedList{done: make(chan struct{})}
			if _, started := s.prefetched.LoadOrStore(path, list); !started {
				requests.Go(func() {
					defer close(list.done)
					list.err = s.nodes.GetJSON(ctx, path, &list.text)
				})
			}
		}
	}
	return func() {
		cancel()
		requests.Wait()
		s.prefetched.Clear()
	}
}

func (s *session) get(path string, response any) error {
	stored, found := s.prefetched.LoadAndDelete(path)
	if !found {
		return s.nodes.GetJSON(s.cmd.Context(), path, response)
	}
	list := stored.(*prefetchedList)
	<-list.done
	if list.err != nil {
		return list.err
	}
	if err := json.Unmarshal(list.text, response); err != nil {
		return fmt.Errorf("GET %s: %w", path, err)
	}
	return nil
}
