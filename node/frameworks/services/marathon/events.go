package marathon

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/isolate/lib/httpheader"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
)

const (
	keptEvents        = 4096             // minimum number of recent events that can be replayed
	heartbeatInterval = 10 * time.Second // time between empty lines, which let clients detect a lost connection
	writeTimeout      = 30 * time.Second // timeout for writing one event
)

// stream holds the latest events for all clients. Event IDs are unique nanosecond timestamps, so a client can resume
// its stream after a failover.
type stream struct {
	mu      sync.Mutex
	events  []*event
	dropped int64         // the ID of the newest event that was evicted
	changed chan struct{} // closed at the next event; nil while no client waits
}

// event is encoded when the first client needs it, because most events have no reader.
type event struct {
	id      int64
	kind    string
	service string // the one service that the event is about, or ""
	time    time.Time
	fields  func() map[string]any
	masked  *event // replaces the event for the clients that get masked definitions; may be nil

	once sync.Once
	data []byte
	err  error
}

func (e *event) encode(masks bool) ([]byte, error) {
	if masks && e.masked != nil {
		return e.masked.encode(false)
	}
	e.once.Do(func() {
		fields := e.fields()
		fields["eventType"] = e.kind
		fields["timestamp"] = definition.Timestamp(e.time)
		e.data, e.err = json.Marshal(fields)
	})
	return e.data, e.err
}

// add appends an event. The fields must not be modified afterwards.
func (s *stream) add(kind string, fields map[string]any) {
	service, _ := cmp.Or(fields["appId"], fields["runSpecId"]).(string)
	s.addLazily(kind, service, func() map[string]any { return fields })
}

// addLazily appends an event whose fields are computed only when the event is sent to a client.
func (s *stream) addLazily(kind, service string, fields func() map[string]any) {
	s.append(&event{kind: kind, service: service, time: time.Now(), fields: fields})
}

// addDefinition appends an event that has an app's definition in the field appDefinition.
func (s *stream) addDefinition(kind string, fields map[string]any, app *definition.App) {
	with := func(app *definition.App) map[string]any {
		all := maps.Clone(fields)
		all["appDefinition"] = app
		return all
	}
	e := &event{kind: kind, time: time.Now(), fields: func() map[string]any { return with(app) }}
	e.masked = &event{kind: kind, time: e.time, fields: func() map[string]any { return with(app.Masked()) }}
	s.append(e)
}

// append assigns an event its ID, and notifies the clients.
func (s *stream) append(e *event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e.id = e.time.UnixNano()
	if n := len(s.events); n > 0 {
		e.id = max(e.id, s.events[n-1].id+1)
	}
	s.events = append(s.events, e)
	// Evict in batches, because each eviction moves all other events.
	if extra := len(s.events) - keptEvents; extra >= keptEvents/4 {
		s.dropped = s.events[extra-1].id
		s.events = slices.Delete(s.events, 0, extra)
	}
	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
}

// after returns the events that follow the given event ID, and a channel that is closed when another event is added.
// The result ok is false if some of the requested events have been evicted.
func (s *stream) after(id int64) (list []*event, more <-chan struct{}, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed == nil {
		s.changed = make(chan struct{})
	}
	at, _ := slices.BinarySearchFunc(s.events, id+1, func(e *event, id int64) int { return cmp.Compare(e.id, id) })
	return slices.Clone(s.events[at:]), s.changed, id >= s.dropped
}

// newest returns the ID of the latest event, or 0 if there is none.
func (s *stream) newest() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.events) == 0 {
		return 0
	}
	return s.events[len(s.events)-1].id
}

// Publish sends the scheduler's events to the clients of /v2/events.
func (a *API) Publish(list []services.Event) {
	for _, e := range list {
		switch {
		case e.Deployment != nil:
			a.publishDeployment(e)
		case e.Instance != nil:
			a.publishInstance(e)
		case e.Type == "add_health_check_event":
			for _, h := range e.App.HealthChecks {
				a.events.add(e.Type, map[string]any{"appId": e.Service, "version": e.App.Version, "healthCheck": h})
			}
		default:
			a.events.add(e.Type, map[string]any{"appId": e.Service})
		}
	}
}

func (a *API) publishInstance(e services.Event) {
	i := e.Instance
	switch e.Type {
	case "failed_health_check_event":
		a.events.add(e.Type, map[string]any{
			"appId": i.Service, "taskId": i.ID(), "instanceId": i.ID(), "healthCheck": failedCheck(e), "message": e.Message,
		})
	case "unhealthy_instance_kill_event":
		a.events.add(e.Type, map[string]any{
			"appId": i.Service, "taskId": i.Task, "instanceId": i.ID(), "version": i.Version, "reason": e.Message,
			"host": i.Host, "slaveId": i.Agent,
		})
	case "unknown_instance_terminated_event":
		a.events.add(e.Type, map[string]any{
			"instanceId": i.ID(), "runSpecId": serviceOfTask(i.Task), "condition": condition(i.State),
		})
	case services.InstanceInactive:
		a.publishCondition(i, "UnreachableInactive")
	case "health_status_changed_event":
		alive := i.Healthy != nil && *i.Healthy
		a.events.addLazily(e.Type, i.Service, func() map[string]any {
			return map[string]any{
				"appId": i.Service, "instanceId": i.ID(), "taskId": i.Task, "version": i.Version, "alive": alive,
			}
		})
		a.events.addLazily("instance_health_changed_event", i.Service, func() map[string]any {
			return map[string]any{
				"instanceId": i.ID(), "runSpecId": i.Service, "runSpecVersion": i.Version, "healthy": alive,
			}
		})
	default:
		message := e.Message
		a.events.addLazily(e.Type, i.Service, func() map[string]any {
			return map[string]any{
				"slaveId": i.Agent, "taskId": i.Task, "taskStatus": i.State, "message": message, "appId": i.Service,
				"host": i.Host, "ipAddresses": addressesOf(i.Addresses), "ports": hostPorts(i.Ports),
				"version": i.Version,
			}
		})
		a.publishCondition(i, "")
	}
}

// publishCondition reports an instance's condition, which is that of its task unless override is set.
func (a *API) publishCondition(i *services.EventInstance, override string) {
	a.events.addLazily("instance_changed_event", i.Service, func() map[string]any {
		return map[string]any{
			"instanceId": i.ID(), "condition": cmp.Or(override, condition(i.State)), "runSpecId": i.Service,
			"agentId": i.Agent, "host": i.Host, "runSpecVersion": i.Version,
		}
	})
}

// failedCheck returns the definition of the health check that failed last, or an empty object for a pod.
func failedCheck(e services.Event) (check any) {
	check = struct{}{}
	var latest time.Time
	for n, r := range e.Instance.Health {
		if r.LastFailure.After(latest) && e.App != nil && n < len(e.App.HealthChecks) {
			check, latest = e.App.HealthChecks[n], r.LastFailure
		}
	}
	return check
}

// condition returns Marathon's name for a task state.
func condition(state string) string {
	state = strings.ToLower(strings.TrimPrefix(state, "TASK_"))
	if state == "gone_by_operator" {
		return "Gone"
	}
	return strings.ToUpper(state[:1]) + state[1:]
}

func (a *API) publishDeployment(e services.Event) {
	d := e.Deployment
	if e.Type == "group_change_success" {
		a.events.add(e.Type, map[string]any{"groupId": commonGroup(d.Previous, d.PreviousGroups), "version": d.Version})
		return
	}
	// Build the event lazily. The event for each step contains the whole plan, which is expensive for a deployment with
	// many steps.
	id, version, steps, current, reason := d.ID, d.Version, d.Steps, d.Current, e.Message
	a.events.addLazily(e.Type, "", func() map[string]any {
		root := map[string]any{"id": "/"}
		fields := map[string]any{
			"id": id,
			"plan": map[string]any{
				"id": id, "version": version, "steps": stepsOf(steps),
				// Marathon no longer sends "original" and "target", but the marathon-python client fails without these
				// fields.
				"original": root, "target": root,
			},
			"currentStep": map[string]any{"actions": currentActionsOf(steps, current)},
		}
		if reason != "" {
			fields["reason"] = reason
		}
		return fields
	})
}

// publishRejection reports an update that the scheduler rejected.
func (a *API) publishRejection(u services.Update, now time.Time, err error) {
	a.events.add("group_change_failed", map[string]any{
		"groupId": commonGroup(u.Services, u.Groups), "version": definition.Timestamp(now), "reason": err.Error(),
	})
}

// commonGroup returns the deepest group that contains all changed services. If no service has changed, it returns the
// deepest group that contains all changed groups.
func commonGroup(c services.Change, groups services.GroupChange) string {
	ids := slices.Collect(maps.Keys(c))
	if len(ids) == 0 {
		ids = slices.Collect(maps.Keys(groups))
	}
	if len(ids) == 0 {
		return "/"
	}
	group := services.Parent(ids[0])
	for _, id := range ids {
		for !services.Within(services.Parent(id), group) {
			group = services.Parent(group)
		}
	}
	return group
}

// clientIP returns the address of a request's sender, without the port.
func clientIP(r *http.Request) string {
	if host, _, err := net.SplitHostPort(r.RemoteAddr); err == nil {
		return host
	}
	return r.RemoteAddr
}

// publishPost reports that a request changed an app or pod.
func (a *API) publishPost(r *http.Request, before, next *definition.App) {
	fields := map[string]any{"clientIp": clientIP(r), "uri": r.URL.Path}
	switch {
	case next == nil && before != nil && before.Pod != nil:
		a.events.add("pod_deleted_event", fields)
	case next == nil:
	case next.Pod != nil && before == nil:
		a.events.add("pod_created_event", fields)
	case next.Pod != nil:
		a.events.add("pod_updated_event", fields)
	default:
		a.events.addDefinition("api_post_event", fields, next)
	}
}

// serveEvents serves GET /v2/events.
func (a *API) serveEvents(w http.ResponseWriter, r *http.Request) error {
	if !httpheader.Accepts(r.Header.Values("Accept"), "text/event-stream") {
		return refuse(http.StatusMethodNotAllowed, "Accept: text/event-stream is missing")
	}
	last, err := strconv.ParseInt(r.Header.Get("Last-Event-ID"), 10, 64)
	if err != nil {
		last = a.events.newest()
	}
	a.events.add("event_stream_attached", map[string]any{"remoteAddress": clientIP(r)})
	defer a.events.add("event_stream_detached", map[string]any{"remoteAddress": clientIP(r)})
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{}) // fails only if deadlines are not supported
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-cache")
	w.WriteHeader(http.StatusOK)
	a.streamEvents(w, r, last)
	return nil
}

// streamEvents sends a client the events that follow the event ID last. It returns when the client disconnects or falls
// too far behind, or when this node is no longer the leader. The client is expected to reconnect.
func (a *API) streamEvents(w http.ResponseWriter, r *http.Request, last int64) {
	rc, kinds, g := http.NewResponseController(w), r.URL.Query()["event_type"], a.grant(r)
	send := func(format string, args ...any) bool {
		_ = rc.SetWriteDeadline(time.Now().Add(writeTimeout)) // fails only if deadlines are not supported
		_, err := fmt.Fprintf(w, format, args...)
		return err == nil
	}
	heartbeat := time.NewTicker(heartbeatInterval)
	defer heartbeat.Stop()
	for first := send("\r\n"); ; first = false {
		list, more, complete := a.events.after(last)
		if !complete && !first {
			return
		}
		for _, e := range list {
			if last = e.id; len(kinds) > 0 && !slices.Contains(kinds, e.kind) || !g.Covers(e.service) {
				continue
			}
			data, err := e.encode(a.masks(r))
			if err != nil || !send("id: %d\r\nevent: %s\r\ndata: %s\r\n\r\n", e.id, e.kind, data) {
				return
			}
		}
		if rc.Flush() != nil {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-more:
		case <-heartbeat.C:
			if !a.run.Leading() || !send("\r\n") {
				return
			}
		}
	}
}
