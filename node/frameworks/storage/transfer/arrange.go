package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/wire"
)

var wireActions = map[protection.Place]string{
	protection.Adopt: wire.Adopt, protection.Install: wire.Install, protection.Create: wire.Create,
	protection.Shelve: wire.Shelve, protection.Discard: wire.Discard,
}

func arrangementKey(a protection.Arrangement) string {
	return fmt.Sprint(a.Action, " ", a.Copy.Instance, " ", a.Copy.Agent, " ", a.Copy.Generation, " ", a.Used)
}

// runArrangement makes one attempt to put a copy of a group volume in its place.
func (w *Worker) runArrangement(ctx context.Context, a protection.Arrangement) {
	result, err := w.arrange(ctx, a)
	if ctx.Err() != nil {
		return
	}
	report := protection.ArrangementReport{Arrangement: a, Generation: result.Generation}
	if failure, ok := errors.AsType[*wire.Error](err); ok {
		report.Error, report.Missing = failure.Message, failure.Missing
		report.Replaced, report.Superseded = failure.Replaced, failure.Outdated
		report.InUse = failure.InUse
		report.Unreserved = failure.Unreserved
	} else if err != nil {
		report.Error = err.Error()
	}
	for _, c := range result.Shelved {
		report.Time, report.Lineage = c.Time, c.Lineage
	}
	// If the report is not stored, the request is still due.
	_ = w.cfg.Do(ctx, func(c Catalog, now time.Time) error {
		c.FinishArrangement(now, report)
		return nil
	})
}

// arrange sends the request. A copy that is newer than its record stays in place, and the result has its generation.
func (w *Worker) arrange(ctx context.Context, a protection.Arrangement) (wire.Result, error) {
	place := &wire.Arrangement{Action: wireActions[a.Action], Used: a.Used}
	result, err := w.call(ctx, a.Copy, wire.Request{Operation: wire.Arrange, Arrangement: place}, nil, nil)
	shelves := a.Action == protection.Shelve || a.Action == protection.Discard
	if failure, ok := errors.AsType[*wire.Error](err); !ok || failure.Missing || !shelves {
		return result, err
	}

	// A node rejects a copy in use before it compares the generations. The scheduler would stop the tasks on such a
	// copy, although they may have the current data.
	state, inspectErr := w.inspect(ctx, storage.VolumeSet{Reservation: a.Copy})
	if inspectErr != nil || state.Generation > a.Copy.Generation {
		return state, inspectErr
	}
	return result, err
}

// maxSearchedNodes limits one call of FindGroupCopies, which delays a user's request.
const maxSearchedNodes = 256

// FindGroupCopies has the nodes list their copies of group volumes, which a restored snapshot may lack. A node that
// does not respond is asked again by the next call.
func (w *Worker) FindGroupCopies(ctx context.Context) error {
	var nodes []placement.Node
	if err := w.cfg.Do(ctx, func(c Catalog, _ time.Time) error {
		nodes = c.AgentsToSearchForCopies()
		return nil
	}); err != nil || len(nodes) == 0 {
		return err
	}
	nodes = nodes[:min(len(nodes), maxSearchedNodes)]
	results, errs := queryConcurrently(ctx, w, nodes, w.listCopies)
	return w.cfg.Do(ctx, func(c Catalog, now time.Time) error {
		for n, node := range nodes {
			if errs[n] == nil {
				c.RecordCopyList(now, node.Agent, copiesIn(results[n]))
			}
		}
		return nil
	})
}

// runListing has one node list its copies for a recovery or a new volume, which waits for that.
func (w *Worker) runListing(ctx context.Context, n placement.Node) {
	var retry retryDelay
	for {
		result, err := w.listCopies(ctx, n)
		if err == nil {
			err = w.cfg.Do(ctx, func(c Catalog, now time.Time) error {
				c.RecordCopyList(now, n.Agent, copiesIn(result))
				return nil
			})
		} else if ctx.Err() == nil {
			_ = w.cfg.Do(ctx, func(c Catalog, _ time.Time) error { // the next attempt reports it again
				c.FailCopyList(n.Agent)
				return nil
			})
		}
		if err == nil || w.pauseBeforeRetry(ctx, &retry) != nil {
			return
		}
		w.cfg.Log.Warn("failed to list the copies of group volumes", "agent_id", n.Agent, "err", err)
	}
}

func (w *Worker) listCopies(ctx context.Context, n placement.Node) (wire.Result, error) {
	var text listingBuffer
	list := &wire.Arrangement{Action: wire.ListShelved, Installed: true, Streamed: true}
	request := wire.Request{Operation: wire.Arrange, Arrangement: list}
	result, err := w.callStored(ctx, Node{n.Agent, n.Host}, request, nil, &text)
	if err != nil || text.Len() == 0 { // a node of 0.7.0 puts its list in the result
		return result, err
	}

	err = maxListingElements.CheckJSON(text.Bytes())
	if err == nil {
		err = json.Unmarshal(text.Bytes(), &result.Shelved)
	}
	if err != nil {
		return wire.Result{}, fmt.Errorf("%s: invalid list of copies: %w", n.Host, err)
	}
	return result, nil
}

func copiesIn(result wire.Result) (listed []protection.ShelvedCopy) {
	for _, c := range result.Shelved {
		listed = append(listed, protection.ShelvedCopy(c))
	}
	return listed
}
