package driver

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// v1Mesos implements V1Mesos and V0Mesos of org.apache.mesos.v1.scheduler. The framework must send SUBSCRIBE after each
// connection, and receives every event. The object starts connecting as soon as it is created.
type v1Mesos struct {
	lifecycle
	log       *slog.Logger
	info      *mesos.FrameworkInfo // FrameworkInfo that a V0Mesos subscribes with; nil for V1Mesos
	queue     chan *scheduler.Call
	reconnect chan struct{}
}

func newMesos(fields Parameters) *v1Mesos {
	m := &v1Mesos{lifecycle: newLifecycle(), log: logger(slog.LevelInfo), queue: make(chan *scheduler.Call, maxJobs), reconnect: make(chan struct{}, 1)}
	credential, bad := message(fields, 2, &mesos.Credential{})
	var worse error
	if len(fields[0]) > 0 {
		m.info, worse = message(fields, 0, &mesos.FrameworkInfo{})
		fillDefaults(m.info)
	}
	cluster, worst := newCluster(fields.string(1), credential)
	if err := errors.Join(bad, worse, worst); err != nil {
		m.notify("connected", nil)
		m.fail(err)
		return m
	}
	go m.run(cluster)
	return m
}

func (m *v1Mesos) Call(method string, p Parameters) Status {
	if method == "reconnect" {
		backoff.Wake(m.reconnect)
		return Running
	}
	call, err := message(p, 0, &scheduler.Call{})
	if err != nil {
		m.fail(err)
		return Running
	}
	select {
	case m.queue <- call:
	case <-m.ctx.Done():
	}
	return Running
}

func (m *v1Mesos) notify(method string, e *scheduler.Event) *call {
	c := &callback{field: "scheduler", holder: "org.apache.mesos.v1.scheduler.Scheduler", method: method, as: "org.apache.mesos.v1.scheduler.Mesos"}
	if e != nil {
		c.message("org.apache.mesos.v1.scheduler.Protos$Event", e)
	}
	return m.callbacks.enqueue(c)
}

// fail delivers err to the framework as an ERROR event.
func (m *v1Mesos) fail(err error) {
	m.notify("received", &scheduler.Event{Type: scheduler.Event_ERROR.Enum(), Error: &scheduler.Event_Error{Message: new(err.Error())}})
}

// run stays connected to one of the cluster's nodes until the object is closed.
func (m *v1Mesos) run(cluster *client.Cluster) {
	defer cluster.Close()
	go cluster.Follow(m.ctx)
	for m.ctx.Err() == nil {
		node, err := cluster.Probe(m.ctx)
		if err != nil {
			m.log.Debug("failed to connect", "err", err)
			backoff.Sleep(m.ctx, 200*time.Millisecond)
			continue
		}
		m.notify("connected", nil)
		if err := m.serve(cluster, node); m.ctx.Err() == nil {
			m.log.Info("disconnected", "node", node.Address(), "err", err)
			m.notify("disconnected", nil)
			_, _ = cluster.Replace(m.ctx, node) // without another node, the same one is tried again
		}
	}
}

// serve sends the framework's calls to a node until the connection ends.
func (m *v1Mesos) serve(cluster *client.Cluster, node *client.Client) error {
	ctx, cancel := cluster.Monitor(m.ctx, node)
	var session *client.Session
	var reading sync.WaitGroup
	over := make(chan error, 1)
	defer func() {
		cancel()
		reading.Wait()
	}()
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-m.reconnect:
			return errors.New("the framework requested a reconnect")
		case err := <-over:
			return err
		case call := <-m.queue:
			var err error
			switch {
			case call.GetType() == scheduler.Call_SUBSCRIBE && session == nil:
				if session, err = m.subscribe(ctx, node, call.GetSubscribe()); err == nil {
					reading.Go(func() { over <- m.read(ctx, session) })
				}
			case session == nil || call.GetType() == scheduler.Call_SUBSCRIBE:
				m.log.Warn("call dropped", "call", call.GetType(), "subscribed", session != nil)
			default:
				limited, done := context.WithTimeout(ctx, callTimeout)
				err = session.Call(limited, call)
				done()
			}
			switch {
			case errors.Is(err, client.ErrDisconnected) && session == nil:
				return err
			case client.Temporary(err): // the framework must retry, as with Mesos
				m.log.Warn("call failed", "call", call.GetType(), "err", err)
			case err != nil && ctx.Err() == nil:
				m.fail(err)
			}
		}
	}
}

func (m *v1Mesos) subscribe(ctx context.Context, node *client.Client, s *scheduler.Call_Subscribe) (*client.Session, error) {
	if m.info != nil {
		s = &scheduler.Call_Subscribe{FrameworkInfo: m.info}
	}
	return node.Subscribe(ctx, s)
}

// read delivers the events of a subscription to the framework.
func (m *v1Mesos) read(ctx context.Context, s *client.Session) error {
	defer s.Close()
	for {
		e, err := s.Next()
		if err != nil {
			return err
		}
		if e.GetType() == scheduler.Event_SUBSCRIBED && m.info != nil {
			m.info.Id = e.GetSubscribed().GetFrameworkId()
		}
		m.notify("received", e).wait(ctx)
	}
}
