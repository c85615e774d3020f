package masterapi

import (
	"iter"
	"net/http"
	"strconv"

	"muster/node/api"
	"muster/node/api/encode"
	"muster/node/api/taskfilter"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/view"
)

// getTasks responds to GET_TASKS. Its query parameters are a muster extension.
func (m *masterAPI) getTasks(w http.ResponseWriter, r *http.Request, out api.Codec) error {
	filter, err := taskfilter.Parse(r.URL.Query())
	if err != nil {
		return api.Errorf(http.StatusBadRequest, "%v", err)
	}
	if filter.IsZero() {
		return m.writeStateResponse(w, r, out, master.Call_GET_TASKS, writeTasks)
	}

	// Other requests must not share this response, so it has no cache key.
	body, done, err := m.encodeView(r, "", func(e *encode.Cache, v *view.View) ([][]byte, error) {
		v = m.cfg.Visibility(r).Filter(v)
		completed := selectTasks(v, &filter, v.CompletedTaskRuns())
		if filter.OmitCompleted {
			w.Header().Set(taskfilter.OmittedHeader, strconv.Itoa(len(completed)))
			completed = nil
		}

		t := encode.NewMessageWriter(out.MediaType == api.MediaProtobuf, e)
		t.Put(t.Fields(nil, &master.Response{Type: master.Response_GET_TASKS.Enum()}))
		t.Message(encode.FieldOf(&master.Response{}, "get_tasks"), func() {
			t.List(fieldPendingTask, func() {})
			encode.ListEach(t, fieldTask, selectTasks(v, &filter, v.TaskRuns()))
			encode.ListEach(t, fieldUnreachableTask, selectTasks(v, &filter, v.UnreachableTaskRuns()))
			encode.ListEach(t, fieldCompletedTask, completed)
		})
		return t.Body(), nil
	})
	if err != nil {
		return err
	}
	defer done()
	api.WriteBody(w, http.StatusOK, out.MediaType, body...)
	return nil
}

func selectTasks(v *view.View, filter *taskfilter.Filter, runs iter.Seq[[]*mesos.Task]) (selected []*mesos.Task) {
	for run := range runs {
		framework := v.Framework(run[0].GetFrameworkId().GetValue()).GetFrameworkInfo() // a run has only one
		for _, t := range run {
			if filter.Matches(framework, t) {
				selected = append(selected, t)
			}
		}
	}
	return selected
}
