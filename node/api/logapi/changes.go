package logapi

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/node/api"
	"muster/node/api/logsource"
	"muster/node/api/logstream"
	"muster/node/feature"
	"muster/node/link"
	"muster/offers/mesos"
	"muster/offers/view"
)

// maxWatchers leaves most of the leader's connections to other requests. Rejected clients poll instead.
const maxWatchers = 256

// A scheduler records the end of a task after the view does, so that change is reported again with growing pauses.
const firstRepeat, lastRepeat = 150 * time.Millisecond, 15 * time.Second

// serveChanges serves logstream.ChangesPath, on the leader.
func (a *API) serveChanges(w http.ResponseWriter, r *http.Request) error {
	prefixes := r.URL.Query()["prefix"]
	if len(prefixes) == 0 || len(prefixes) > 100 {
		return feature.Errorf(http.StatusBadRequest, "prefix: expected 1 to 100 beginnings of task IDs")
	}
	defer a.watchers.Add(-1)
	if a.watchers.Add(1) > maxWatchers {
		return feature.Errorf(http.StatusTooManyRequests, "%d clients are already watching tasks", maxWatchers)
	}

	ctx, cancel := context.WithTimeout(r.Context(), logstream.SilenceTimeout)
	defer cancel()
	watch, done, err := a.cfg.Watch(ctx)
	if err != nil {
		return feature.WithDefaultStatus(err, http.StatusServiceUnavailable)
	}
	defer done()

	filter := taskFilter{prefixes, api.Config{ACLs: a.cfg.ACLs}.Visibility(r), map[string]*mesos.FrameworkInfo{}}
	out := startStream(w)
	defer out.Close()
	return reportChanges(r.Context(), watch, filter, out.Send)
}

// taskFilter selects the tasks that a caller has requested and may view.
type taskFilter struct {
	prefixes   []string
	visibility api.Visibility
	frameworks map[string]*mesos.FrameworkInfo // by ID
}

func (f taskFilter) addFramework(info *mesos.FrameworkInfo) {
	f.frameworks[info.GetId().GetValue()] = info
}

func (f taskFilter) selects(t *mesos.Task) bool {
	matches := func(prefix string) bool { return strings.HasPrefix(t.GetTaskId().GetValue(), prefix) }
	return t != nil && slices.ContainsFunc(f.prefixes, matches) &&
		f.visibility.Task(f.frameworks[t.GetFrameworkId().GetValue()], t)
}

// hasRecentEnd reports whether a scheduler may not have recorded the end of a selected task yet.
func (f taskFilter) hasRecentEnd(v *view.View) bool {
	return slices.ContainsFunc(slices.Concat(v.Tasks(), v.CompletedTasks()), func(t *mesos.Task) bool {
		end := logsource.EndOf(t)
		return t.GetState().Terminal() && (end.IsZero() || time.Since(end) < lastRepeat) && f.selects(t)
	})
}

// reportChanges returns when the client leaves, or the watch ends.
func reportChanges(ctx context.Context, watch *link.Watch, filter taskFilter, send sendFunc) error {
	for _, f := range watch.Snapshot.Frameworks() {
		filter.addFramework(f.GetFrameworkInfo())
	}
	pause := lastRepeat
	if filter.hasRecentEnd(watch.Snapshot) {
		pause = firstRepeat
	}
	watch.Snapshot = nil // do not retain it for the lifetime of the stream

	var repeat <-chan time.Time
	for changed := true; ; {
		if changed {
			if err := send(logstream.Frame{Type: logstream.Changed}); err != nil {
				return err
			}
			if repeat == nil && pause < lastRepeat {
				repeat = time.After(pause)
				pause *= 3
			}
		}

		event, err := watch.NextOr(ctx, repeat)
		if err != nil {
			return err
		}
		if f := event.GetFramework(); f != nil {
			filter.addFramework(f.GetFrameworkInfo())
		}
		if removed := event.GetFrameworkRemoved(); removed != nil {
			delete(filter.frameworks, removed.GetFrameworkId().GetValue())
		}

		task := event.GetTask().GetTask()
		changed = event == nil || filter.selects(task)
		if event == nil {
			repeat = nil
		} else if changed && task.GetState().Terminal() {
			repeat = nil
			pause = firstRepeat
		}
	}
}
