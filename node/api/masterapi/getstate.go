package masterapi

import (
	"iter"

	"muster/node/api/encode"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/view"
)

// The field numbers are copied from Mesos. Looking them up would force the protobuf descriptors of these messages to be
// decoded at every start of the binary.
var (
	fieldTasks      = encode.Field{Name: "get_tasks", Number: 1}
	fieldExecutors  = encode.Field{Name: "get_executors", Number: 2}
	fieldFrameworks = encode.Field{Name: "get_frameworks", Number: 3}
	fieldAgents     = encode.Field{Name: "get_agents", Number: 4}

	fieldPendingTask     = encode.Field{Name: "pending_tasks", Number: 1}
	fieldTask            = encode.Field{Name: "tasks", Number: 2}
	fieldUnreachableTask = encode.Field{Name: "unreachable_tasks", Number: 5}
	fieldCompletedTask   = encode.Field{Name: "completed_tasks", Number: 3}

	fieldExecutor = encode.Field{Name: "executors", Number: 1}

	fieldFramework          = encode.Field{Name: "frameworks", Number: 1}
	fieldCompletedFramework = encode.Field{Name: "completed_frameworks", Number: 2}
	fieldOffer              = encode.Field{Name: "offers", Number: 7}
	fieldInverseOffer       = encode.Field{Name: "inverse_offers", Number: 8}

	fieldAgent          = encode.Field{Name: "agents", Number: 1}
	fieldRecoveredAgent = encode.Field{Name: "recovered_agents", Number: 2}

	fieldSubscribed      = encode.Field{Name: "subscribed", Number: 2}
	fieldSubscribedState = encode.Field{Name: "get_state", Number: 1}
)

// stateWriters write the responses whose size grows with the cluster. Each writes the response field that is named
// after the call.
var stateWriters = map[master.Call_Type]func(encode.MessageWriter, *view.View){
	master.Call_GET_STATE:      writeState,
	master.Call_GET_TASKS:      writeTasks,
	master.Call_GET_EXECUTORS:  writeExecutors,
	master.Call_GET_FRAMEWORKS: writeFrameworks,
	master.Call_GET_AGENTS:     writeAgents,
}

func writeState(t encode.MessageWriter, v *view.View) {
	t.Message(fieldTasks, func() { writeTasks(t, v) })
	t.Message(fieldExecutors, func() { writeExecutors(t, v) })
	t.Message(fieldFrameworks, func() { writeFrameworks(t, v) })
	t.Message(fieldAgents, func() { writeAgents(t, v) })
}

func writeTasks(t encode.MessageWriter, v *view.View) {
	t.List(fieldPendingTask, func() {}) // always empty; Mesos lists tasks that are waiting for authorization here
	encode.ListRuns(t, fieldTask, v.TaskRuns(), encode.AsIs)
	encode.ListRuns(t, fieldUnreachableTask, v.UnreachableTaskRuns(), encode.AsIs)
	encode.ListRuns(t, fieldCompletedTask, v.CompletedTaskRuns(), encode.AsIs)
}

func writeExecutors(t encode.MessageWriter, v *view.View) {
	encode.ListEach(t, fieldExecutor, v.Executors())
}

func writeAgents(t encode.MessageWriter, v *view.View) {
	encode.ListRuns(t, fieldAgent, v.AgentRuns(), encode.AgentForm)
	encode.ListEach(t, fieldRecoveredAgent, v.RecoveredAgents())
}

// writeFrameworks writes the frameworks, each with its offers.
func writeFrameworks(t encode.MessageWriter, v *view.View) {
	offers := byFramework(t.Cache(), v.OfferRuns())
	inverse := byFramework(t.Cache(), v.InverseOfferRuns())
	framework := func(in encode.Field, f *master.Response_GetFrameworks_Framework, rest func(id string)) {
		t.Element(in, func() {
			t.Put(t.Cache().Part(f, func(dst []byte) []byte { return t.Fields(dst, encode.FrameworkForm(f)) }))
			rest(f.GetFrameworkInfo().GetId().GetValue())
		})
	}
	t.List(fieldFramework, func() {
		for _, f := range v.Frameworks() {
			framework(fieldFramework, f, func(id string) {
				if len(offers[id]) > 0 {
					encode.ListEach(t, fieldOffer, offers[id])
				}
				if len(inverse[id]) > 0 {
					encode.ListEach(t, fieldInverseOffer, inverse[id])
				}
			})
		}
	})
	// List completed frameworks without offers, although the view may still hold offers made before they completed.
	t.List(fieldCompletedFramework, func() {
		for _, f := range v.CompletedFrameworks() {
			framework(fieldCompletedFramework, f, func(string) {})
		}
	})
}

// byFramework groups items by framework ID. There can be as many offers as agents, so all groups share one preallocated
// slice.
func byFramework[T interface{ GetFrameworkId() *mesos.FrameworkID }](e *encode.Cache, runs iter.Seq[[]T]) map[string][]T {
	sizes, all := map[string]int{}, 0
	for run := range runs {
		all += len(run)
		for _, x := range run {
			sizes[x.GetFrameworkId().GetValue()]++
		}
		e.Yield()
	}
	by, room := make(map[string][]T, len(sizes)), make([]T, all)
	for run := range runs {
		for _, x := range run {
			id := x.GetFrameworkId().GetValue()
			list, begun := by[id]
			if !begun {
				list, room = room[:0:sizes[id]], room[sizes[id]:]
			}
			by[id] = append(list, x)
		}
		e.Yield()
	}
	return by
}
