package mover

import (
	"context"
	"errors"
	"fmt"
	"time"

	"muster/node/frameworks/services"
	"muster/node/frameworks/services/protection"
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
	place := &wire.Arrangement{Action: wireActions[a.Action], Used: a.Used}
	request := wire.Request{Operation: wire.Arrange, Arrangement: place}
	result, err := w.call(ctx, a.Copy, request, nil, nil)
	if ctx.Err() != nil {
		return
	}
	report := protection.ArrangementReport{Arrangement: a, Generation: result.Generation}
	if failure, ok := errors.AsType[*wire.Error](err); ok {
		report.Error, report.Missing = failure.Message, failure.Missing
		report.Replaced, report.Superseded = failure.Replaced, failure.Outdated
	} else if err != nil {
		report.Error = err.Error()
	}
	// If the report is not stored, the request is still due.
	_ = w.cfg.Do(ctx, func(s *services.Scheduler, now time.Time) error {
		s.FinishArrangement(now, report)
		return nil
	})
}
