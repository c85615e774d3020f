package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// printRawEvents streams each change of state.
func printRawEvents(c *cobra.Command, nodes *client.Client) (err error) {
	asJSON := output.WantsJSON(c)
	var one sync.Mutex
	out := &output.Printer{W: c.OutOrStdout()}
	emit := func(text string, e any) error {
		one.Lock()
		defer one.Unlock()
		switch {
		case !asJSON && text != "":
			out.Line("%s  %s", time.Now().Format(time.TimeOnly), text)
		case asJSON:
			line, err := eventJSON(e)
			if err != nil {
				return fmt.Errorf("write event: %w", err)
			}
			return output.WriteJSON(out.W, json.RawMessage(line), "")
		}
		return out.Err
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, stop := context.WithCancel(c.Context())
	defer stop()
	following := func(what string, err error) {
		if err != nil {
			output.Notef(c, "cannot watch %s: %v", what, err)
		}
	}
	watching.Go(func() {
		following("nodes", watch(ctx, readJSON[apitypes.NodesView](nodes, nodesPath), nodeEvents, emit))
	})
	watching.Go(func() { following("tokens", watchIfAllowed(ctx, readAdmissions(nodes), tokenEvents, emit)) })
	watching.Go(func() {
		following("the CA", watchIfAllowed(ctx, readJSON[apitypes.CAView](nodes, authorityPath), authorityEvents, emit))
	})
	opened, wait := false, cli.Wait{Interval: time.Second}
	if wait.Await(ctx, func() (bool, error) {
		var stream *client.Events
		if stream, err = nodes.Events(ctx); err != nil {
			err = fmt.Errorf("failed to open the event stream: %w", err)
		} else {
			opened, err = true, readEvents(stream, func(e *master.Event) error { return emit(describeEvent(e), e) })
		}
		reconnect := opened && cli.IsOutage(err) && ctx.Err() == nil
		if reconnect {
			output.Notef(c, "event stream interrupted, reconnecting: %v", err)
		}
		return !reconnect, nil
	}) != nil || ctx.Err() != nil {
		return nil // the user interrupted the command
	}
	return err
}

// watchIfAllowed is watch for a view that only admins may read. A denial is an error only if the caller had access.
func watchIfAllowed[V any](
	ctx context.Context, read func(context.Context) (V, error), diff func(before, now V) []clusterEvent,
	emit func(text string, e any) error,
) error {
	hadAccess := false
	denial := watch(ctx, func(ctx context.Context) (V, error) {
		view, err := read(ctx)
		hadAccess = hadAccess || err == nil
		return view, err
	}, diff, emit)
	if !hadAccess {
		return nil
	}
	return denial
}

func eventJSON(e any) ([]byte, error) {
	if m, ok := e.(proto.Message); ok {
		return mesos.MarshalJSON(m)
	}
	return json.Marshal(e)
}

// readEvents calls handle for each event until the stream ends or handle fails.
func readEvents(stream *client.Events, handle func(*master.Event) error) error {
	defer stream.Close()
	for {
		e, err := stream.Next()
		if err != nil {
			return err
		}
		if err := handle(e); err != nil {
			return err
		}
	}
}

// describeEvent formats an event as text. It returns "" for a heartbeat.
func describeEvent(e *master.Event) string {
	switch e.GetType() {
	case master.Event_SUBSCRIBED:
		s := e.GetSubscribed().GetGetState()
		return fmt.Sprintf("%s, %s, %s", output.Count(len(s.GetGetAgents().GetAgents()), "agent"),
			output.Count(len(s.GetGetFrameworks().GetFrameworks()), "framework"),
			output.Count(len(s.GetGetTasks().GetTasks()), "task"))
	case master.Event_AGENT_ADDED:
		a := e.GetAgentAdded().GetAgent().GetAgentInfo()
		return fmt.Sprintf("agent %s on %s added", a.GetId().GetValue(), a.GetHostname())
	case master.Event_AGENT_REMOVED:
		return fmt.Sprintf("agent %s removed", e.GetAgentRemoved().GetAgentId().GetValue())
	case master.Event_FRAMEWORK_ADDED:
		return describeFramework(e.GetFrameworkAdded().GetFramework()) + " added"
	case master.Event_FRAMEWORK_UPDATED:
		f := e.GetFrameworkUpdated().GetFramework()
		if !f.GetConnected() {
			return describeFramework(f) + " disconnected"
		}
		return describeFramework(f) + " updated"
	case master.Event_FRAMEWORK_REMOVED:
		f := e.GetFrameworkRemoved().GetFrameworkInfo()
		return fmt.Sprintf("framework %s (%s) removed", f.GetName(), f.GetId().GetValue())
	case master.Event_TASK_ADDED:
		t := e.GetTaskAdded().GetTask()
		return fmt.Sprintf("task %s of %s on %s: %s", t.GetTaskId().GetValue(), t.GetFrameworkId().GetValue(), t.GetAgentId().GetValue(), t.GetState())
	case master.Event_TASK_UPDATED:
		u := e.GetTaskUpdated()
		text := fmt.Sprintf("task %s of %s: %s", u.GetStatus().GetTaskId().GetValue(), u.GetFrameworkId().GetValue(), u.GetState())
		if m := u.GetStatus().GetMessage(); m != "" {
			text += " (" + m + ")"
		}
		return text
	}
	return ""
}

func describeFramework(f *master.Response_GetFrameworks_Framework) string {
	return fmt.Sprintf("framework %s (%s)", f.GetFrameworkInfo().GetName(), f.GetFrameworkInfo().GetId().GetValue())
}
