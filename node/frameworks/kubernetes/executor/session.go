package executor

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"
	"uuid"

	"golang.org/x/sync/errgroup"

	"muster/isolate/lib/backoff"
	"muster/node/client"
	"muster/node/frameworks/kubernetes/protocol"
	"muster/offers/mesos"
	executorv1 "muster/offers/mesos/executor"
)

const (
	// resubscribeDelay is short because a restarted agent kills executors that do not subscribe within a few seconds.
	resubscribeDelay = 200 * time.Millisecond
	streamTimeout    = time.Hour // two heartbeats
)

// session keeps the executor subscribed to its agent, and delivers status updates in order and at least once.
type session struct {
	env    environment
	agent  *client.Client
	log    *slog.Logger
	events chan *executorv1.Event
	queued chan struct{} // signaled when unsent grows

	mu      sync.Mutex
	tasks   map[string]*mesos.TaskInfo // tasks without an acknowledged update, by ID
	updates []*executorv1.Call_Update  // unacknowledged updates, oldest first
	unsent  []*executorv1.Call_Update  // updates that the current subscription has not sent yet
}

func newSession(env environment, transport http.RoundTripper, log *slog.Logger) (*session, error) {
	agent, err := client.New(client.Config{
		Address: agentHost, Token: env.token, Transport: transport, Silence: streamTimeout,
	})
	if err != nil {
		return nil, err
	}
	return &session{
		env: env, agent: agent, log: log,
		events: make(chan *executorv1.Event), queued: make(chan struct{}, 1), tasks: map[string]*mesos.TaskInfo{},
	}, nil
}

// run subscribes until ctx is canceled. It ignores MESOS_RECOVERY_TIMEOUT, because pods must keep running however long
// the daemon is down.
func (s *session) run(ctx context.Context) {
	defer s.agent.Close()
	var logged string
	for {
		err := s.subscribe(ctx)
		if !backoff.Sleep(ctx, resubscribeDelay) {
			return
		}
		if err.Error() != logged {
			logged = err.Error()
			s.log.Warn("disconnected from the agent", "err", err)
		}
	}
}

// subscribe runs one subscription until it fails.
func (s *session) subscribe(ctx context.Context) error {
	call := s.newCall(executorv1.Call_SUBSCRIBE)
	s.mu.Lock()
	call.Subscribe = &executorv1.Call_Subscribe{
		UnacknowledgedTasks: slices.Collect(maps.Values(s.tasks)), UnacknowledgedUpdates: slices.Clone(s.updates),
	}
	s.unsent = nil
	s.mu.Unlock()

	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		stream, err := s.agent.SubscribeExecutor(ctx, call)
		if err != nil {
			return err
		}
		defer stream.Close()
		s.log.Info("subscribed to the agent")
		group.Go(func() error { return s.sendLoop(ctx) })
		return s.receiveLoop(ctx, stream)
	})
	return group.Wait()
}

func (s *session) receiveLoop(ctx context.Context, stream *client.ExecutorEvents) error {
	for {
		event, err := stream.Next()
		if err != nil {
			return err
		}
		if ack := event.GetAcknowledged(); ack != nil {
			s.acknowledge(ack)
		}
		select {
		case s.events <- event:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		// Record a task only after its delivery. The agent drops the tasks that the next subscription does not list.
		if task := event.GetLaunch().GetTask(); task != nil {
			s.mu.Lock()
			s.tasks[task.GetTaskId().GetValue()] = task
			s.mu.Unlock()
		}
	}
}

func (s *session) acknowledge(ack *executorv1.Event_Acknowledged) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.tasks, ack.GetTaskId().GetValue())
	s.updates = slices.DeleteFunc(s.updates, func(u *executorv1.Call_Update) bool {
		return bytes.Equal(u.GetStatus().GetUuid(), ack.GetUuid())
	})
}

// sendLoop sends queued updates. It does not retry: the next SUBSCRIBE call carries all unacknowledged updates.
func (s *session) sendLoop(ctx context.Context) error {
	for {
		select {
		case <-s.queued:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		s.mu.Lock()
		batch := s.unsent
		s.unsent = nil
		s.mu.Unlock()
		for _, update := range batch {
			call := s.newCall(executorv1.Call_UPDATE)
			call.Update = update
			if err := s.agent.Executor(ctx, call); err != nil {
				return err
			}
		}
	}
}

// sendUpdate completes a status and queues it. It never blocks.
func (s *session) sendUpdate(status *mesos.TaskStatus) {
	id := uuid.New()
	status.Uuid, status.Source = id[:], mesos.TaskStatus_SOURCE_EXECUTOR.Enum()
	update := &executorv1.Call_Update{Status: status}
	s.mu.Lock()
	s.updates, s.unsent = append(s.updates, update), append(s.unsent, update)
	s.mu.Unlock()
	backoff.Wake(s.queued)
}

func (s *session) hasUnacknowledged() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.updates) > 0
}

// sendMessage sends a message to the scheduler. The message can be lost even if there is no error.
func (s *session) sendMessage(ctx context.Context, message protocol.Message) error {
	data, err := json.Marshal(message)
	if err != nil {
		return err
	}
	call := s.newCall(executorv1.Call_MESSAGE)
	call.Message = &executorv1.Call_Message{Data: data}
	return s.agent.Executor(ctx, call)
}

func (s *session) newCall(kind executorv1.Call_Type) *executorv1.Call {
	return &executorv1.Call{
		Type:        kind.Enum(),
		FrameworkId: &mesos.FrameworkID{Value: &s.env.frameworkID},
		ExecutorId:  &mesos.ExecutorID{Value: &s.env.executorID},
	}
}
