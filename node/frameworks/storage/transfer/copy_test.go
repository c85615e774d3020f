package transfer

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/node/volumes/wire"
	"muster/offers/mesos"
	"muster/offers/registry"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// storedCopy is the stored form of a copy.
type storedCopy struct {
	services.Instance
	Generation uint64 `json:"generation,omitempty"`
}

// copyingMove returns the stored form of the relocation "m" of /db. from may be nil.
func copyingMove(source string, from, secondary *storedCopy) map[string]any {
	return map[string]any{
		"id": "m", "service": "/db", "kind": storage.Relocation, "phase": storage.Copying, "source": source,
		"from": from, "standby": secondary,
	}
}

// movingScheduler has the move "m" of a stopped instance, from the agent 1 to the agent 2.
func movingScheduler() *services.Scheduler { return movingSchedulerAt(0) }

func movingSchedulerAt(generation uint64) *services.Scheduler {
	return movingSchedulerWith(generation, false)
}

func movingSchedulerWith(generation uint64, toStandby bool) *services.Scheduler {
	target := &registry.Agent{
		Info: &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("2")}}, Status: registry.Agent_ADMITTED.Enum(),
	}
	cluster := placementtest.Cluster{Agents: func() []*registry.Agent { return []*registry.Agent{target} }}

	a := must(must(definition.Parse([]byte(`{"id":"/db","cmd":"serve",
		"container":{"volumes":[{"containerPath":"data","persistent":{"size":8}}]}}`))).New())
	on := func(agent string) *storedCopy {
		id := placement.InstanceID("/db", "00000000-0000-4000-8000-00000000000"+agent)
		return &storedCopy{Generation: generation, Instance: services.Instance{
			Service: "/db", Task: placement.TaskID(id, 1), Dormant: true, Role: a.Role, Agent: agent,
			Volumes: []placement.Volume{{Path: "data", ID: agent}},
		}}
	}
	var from *storedCopy
	if toStandby {
		from = on("2")
	}
	return must(services.New([32]byte{}, map[string][]byte{
		"service/db":               must(json.Marshal(map[string]any{"app": a, "same": true})),
		"instance/" + on("1").Task: must(json.Marshal(on("1"))),
		"move/m":                   must(json.Marshal(copyingMove(on("1").ID(), from, on("2")))),
	}, placementtest.Policy(&cluster)))
}

// runCopy runs that move against nodes that respond to Idle with the given event. It returns their requests.
func runCopy(t *testing.T, s *services.Scheduler, idle wire.Event) (requests []string, _ storage.Move, _ error) {
	var serving sync.WaitGroup
	serve := func(conn net.Conn, node string) {
		in := wire.NewReader(conn)
		for r, err := in.Request(); err == nil; r, err = in.Request() {
			text := fmt.Sprintf("%s: %s %d %v", node, r.Operation, r.Generation, r.Lineages)
			if r.Operation == wire.Publish {
				text = fmt.Sprintf("%s: publish %d %+v", node, r.Generation, r.PassOptions)
			}
			requests = append(requests, text+r.Previous)
			response := wire.Event{Result: &wire.Result{Lineages: []string{"lineage"}, Pass: " continued"}}
			if r.Operation == wire.Idle {
				response = idle
			}
			if wire.NewWriter(conn).Send(response) != nil {
				return
			}
		}
	}
	w := newLiveWorker(LiveConfig{
		Do:   func(_ context.Context, f func(*services.Scheduler, time.Time) error) error { return f(s, time.Now()) },
		Peer: func(agent string) string { return agent },
		Term: func() uint64 { return 1 },
		Dial: func(_ context.Context, peer string) (net.Conn, error) {
			near, far := net.Pipe()
			serving.Go(func() { serve(far, peer) })
			return near, nil
		},
	})
	m := must(s.Storage().MoveByID("m"))
	err := moveAttempt{w.Worker, &job{attempt: m.Attempt}, "m"}.copyInstance(t.Context(), m)
	serving.Wait()
	return requests, must(s.Storage().MoveByID("m")), err
}

func TestLastPassFollowsTheFencingOfTheSource(t *testing.T) {
	for _, c := range []struct {
		toStandby bool
		want      []string
	}{
		{want: []string{
			"1: publish 1 {ForFill:true Stopped:false Compare:true}", "2: fill 1 [lineage]", "1: idle 2 []",
			"1: publish 2 {ForFill:true Stopped:true Compare:false}", "2: fill 1 [lineage] continued",
		}},
		{toStandby: true, want: []string{
			"1: publish 1 {ForFill:false Stopped:false Compare:true}", "2: follow 1 [lineage]", "1: idle 2 []",
			"1: publish 2 {ForFill:false Stopped:true Compare:false}", "2: follow 1 [lineage]",
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			got, m, err := runCopy(t, movingSchedulerWith(0, c.toStandby), wire.Event{Result: &wire.Result{Unfenced: true}})
			if !slices.Equal(got, c.want) || m.Phase != storage.Switched || !m.Unfenced {
				t.Errorf("got the requests %q and the move %+v (%v), want %q and a switch with a warning", got, m, err, c.want)
			}
			inUse := wire.Event{Error: &wire.Error{Message: "in use"}}
			if _, m, err := runCopy(t, movingSchedulerWith(0, c.toStandby), inUse); err == nil || !m.Active() {
				t.Errorf("a move whose source is in use has the phase %s and the error %v", m.Phase, err)
			}
		})
	}
}

func TestMoveContinuesIfItsInstanceResumesDuringARequest(t *testing.T) {
	for recorded, want := range map[uint64][]uint64{31: {30, 31}, 30: {30}} {
		synctest.Test(t, func(t *testing.T) {
			s, exports := movingSchedulerAt(30), []uint64{}
			serve := func(conn net.Conn) {
				r, response := must(wire.NewReader(conn).Request()), wire.Event{Result: &wire.Result{}}
				if r.Operation == wire.Publish {
					s, exports = movingSchedulerAt(recorded), append(exports, r.Generation)
					response = wire.Event{Error: &wire.Error{Permanent: true, Outdated: true}}
				}
				if err := wire.NewWriter(conn).Send(response); err != nil {
					t.Error(err)
				}
			}
			newLiveWorker(LiveConfig{
				Do:   func(_ context.Context, f func(*services.Scheduler, time.Time) error) error { return f(s, time.Now()) },
				Peer: func(agent string) string { return agent },
				Term: func() uint64 { return 1 },
				Dial: func(context.Context, string) (net.Conn, error) {
					near, far := net.Pipe()
					go serve(far)
					return near, nil
				},
				Log: slog.New(slog.DiscardHandler),
			}).runMove(t.Context(), &job{attempt: must(s.Storage().MoveByID("m")).Attempt}, "m")
			if !slices.Equal(exports, want) {
				t.Errorf("with generation %d in the records, the exports named %v, want %v", recorded, exports, want)
			}
		})
	}
}
