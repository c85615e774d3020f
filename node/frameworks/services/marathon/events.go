package marathon

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/services"
)

const (
	keptEvents = 4096             // at least
	beatEvery  = 10 * time.Second // a blank line, so that silence means loss
	eventWrite = 30 * time.Second // for a reader to take what there is
)

// stream holds the last events for all readers. An event's ID is its time, which no other has: a reader
// that comes from another leader goes on by it, too.
type stream struct {
	mu      sync.Mutex
	events  []event
	dropped int64         // the ID of the last one that is not held any more
	changed chan struct{} // closed at the next event
}

type event struct {
	id   int64
	kind string
	data []byte
}

func newStream() *stream { return &stream{changed: make(chan struct{})} }

// add holds an event, with its type and time among the fields.
func (s *stream) add(kind string, fields map[string]any) {
	now := time.Now()
	fields["eventType"], fields["timestamp"] = kind, app.Timestamp(now)
	data, err := json.Marshal(fields)
	if err != nil {
		return // of this package's own types
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	id := now.UnixNano()
	if n := len(s.events); n > 0 {
		id = max(id, s.events[n-1].id+1)
	}
	s.events = append(s.events, event{id, kind, data})
	if extra := len(s.events) - keptEvents; extra >= keptEvents/4 { // rarely: each time all others move
		s.dropped = s.events[extra-1].id
		s.events = slices.Delete(s.events, 0, extra)
	}
	close(s.changed)
	s.changed = make(chan struct{})
}

// after returns the events after one, and what is closed when there are more. ok is false if some of them are
// not held any more.
func (s *stream) after(id int64) (list []event, more <-chan struct{}, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, _ := slices.BinarySearchFunc(s.events, id+1, func(e event, id int64) int { return int(min(max(e.id-id, -1), 1)) })
	return slices.Clone(s.events[at:]), s.changed, id >= s.dropped
}

// Publish tells the readers of /v2/events what the scheduler did.
func (a *API) Publish(list []services.Event) {
	for _, e := range list {
		switch {
		case e.Deployment != nil:
			a.publishDeployment(e)
		case e.Instance != nil:
			a.publishInstance(e)
		}
	}
}

func (a *API) publishInstance(e services.Event) {
	i := e.Instance
	t := tasksOf(services.Status{Instances: []services.Instance{*i}})[0]
	switch e.Type {
	case "failed_health_check_event":
		a.events.add(e.Type, map[string]any{"appId": i.Service, "taskId": i.ID(), "instanceId": i.ID(), "healthCheck": map[string]any{}, "message": e.Message})
		return
	case "unhealthy_instance_kill_event":
		a.events.add(e.Type, map[string]any{
			"appId": i.Service, "taskId": i.Task, "instanceId": i.ID(), "version": i.Version, "reason": e.Message, "host": i.Host, "slaveId": i.Agent,
		})
		return
	case "health_status_changed_event":
		alive := i.Healthy != nil && *i.Healthy
		a.events.add(e.Type, map[string]any{"appId": i.Service, "instanceId": i.ID(), "taskId": i.Task, "version": i.Version, "alive": alive})
		a.events.add("instance_health_changed_event", map[string]any{"instanceId": i.ID(), "runSpecId": i.Service, "runSpecVersion": i.Version, "healthy": alive})
		return
	}
	a.events.add(e.Type, map[string]any{
		"slaveId": i.Agent, "taskId": i.Task, "taskStatus": i.State, "message": e.Message, "appId": i.Service, "host": i.Host,
		"ipAddresses": t.IPAddresses, "ports": t.Ports, "version": i.Version,
	})
	a.events.add("instance_changed_event", map[string]any{
		"instanceId": i.ID(), "condition": condition(i.State), "runSpecId": i.Service, "agentId": i.Agent, "host": i.Host, "runSpecVersion": i.Version,
	})
}

// condition is a task's state in Marathon's words.
func condition(state string) string {
	state = strings.ToLower(strings.TrimPrefix(state, "TASK_"))
	if state == "gone_by_operator" {
		return "Gone"
	}
	return strings.ToUpper(state[:1]) + state[1:]
}

func (a *API) publishDeployment(e services.Event) {
	d := deploymentOf(*e.Deployment)
	plan := map[string]any{"id": d.ID, "version": d.Version, "steps": d.Steps, "original": map[string]any{"id": "/"}, "target": map[string]any{"id": "/"}}
	fields := map[string]any{"id": d.ID, "plan": plan, "currentStep": map[string]any{"actions": d.CurrentActions}}
	if e.Message != "" {
		fields["reason"] = e.Message
	}
	a.events.add(e.Type, fields)
	if e.Type == "deployment_info" {
		a.events.add("group_change_success", map[string]any{"groupId": "/", "version": d.Version})
	}
}

// posted tells of a change of an app or pod by the API.
func (a *API) posted(r *http.Request, before, next *app.App) {
	host, _, _ := strings.Cut(r.RemoteAddr, ":")
	fields := map[string]any{"clientIp": host, "uri": r.URL.Path}
	switch {
	case next == nil && before != nil && before.Pod != nil:
		a.events.add("pod_deleted_event", fields)
	case next == nil:
	case next.Pod != nil && before == nil:
		a.events.add("pod_created_event", fields)
	case next.Pod != nil:
		a.events.add("pod_updated_event", fields)
	default:
		fields["appDefinition"] = next
		a.events.add("api_post_event", fields)
	}
}

// serveEvents is GET /v2/events.
func (a *API) serveEvents(w http.ResponseWriter, r *http.Request) error {
	if !strings.Contains(r.Header.Get("Accept"), "text/event-stream") {
		return refuse(http.StatusMethodNotAllowed, "Accept: text/event-stream is missing")
	}
	kinds := r.URL.Query()["event_type"]
	last, err := strconv.ParseInt(r.Header.Get("Last-Event-ID"), 10, 64)
	if err != nil {
		last = time.Now().UnixNano()
	}
	rc := http.NewResponseController(w)
	_ = rc.SetReadDeadline(time.Time{}) // a writer without deadlines has none that could end it
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-cache")
	w.WriteHeader(http.StatusOK)
	beat := time.NewTicker(beatEvery)
	defer beat.Stop()
	text := "\r\n"
	for first := true; ; first = false {
		list, more, ok := a.events.after(last)
		if !ok && !first {
			return nil // it is too slow, and is to come again
		}
		for _, e := range list {
			last = e.id
			if len(kinds) == 0 || slices.Contains(kinds, e.kind) {
				text += fmt.Sprintf("id: %d\r\nevent: %s\r\ndata: %s\r\n\r\n", e.id, e.kind, e.data)
			}
		}
		if text != "" {
			_ = rc.SetWriteDeadline(time.Now().Add(eventWrite)) // as above
			if _, err := io.WriteString(w, text); err != nil || rc.Flush() != nil {
				return nil // the client has gone
			}
		}
		text = ""
		select {
		case <-r.Context().Done():
			return nil
		case <-more:
		case <-beat.C:
			text = "\r\n"
			if !a.run.Leading() {
				return nil
			}
		}
	}
}
