package masterapi

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"muster/node/api"
	"muster/node/api/encode"
	"muster/node/link"
	"muster/offers/mesos/master"
	"muster/offers/view"
)

var _ Views = (*link.Views)(nil)

// subscribe serves the operator event stream. Unlike in Mesos, the stream stays open across a leader failover. After a
// failover, the client receives events for everything that changed in the meantime.
func (m *masterAPI) subscribe(w http.ResponseWriter, r *http.Request, out api.Codec) error {
	var watch *link.Watch
	var done func()
	err := whileArriving(r.Context(), func(ctx context.Context) (err error) {
		watch, done, err = m.views.Watch(ctx)
		return err
	})
	if err != nil {
		return err
	}
	ctx, leave := m.subscribers.join(r.Context())
	defer leave()
	st := api.NewStream(w, out)
	see := m.cfg.Visibility(r)
	known := newSubscriberState(see, watch.Snapshot)
	known.currentView = func() (*view.View, error) {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		return m.views.Snapshot(ctx)
	}
	if err = m.subscribed(ctx, st, out, see.Filter(watch.Snapshot.ItemizeReservations())); err == nil {
		err = st.Send(operatorHeartbeat)
	}
	watch.Snapshot = nil // do not retain a large snapshot for the lifetime of the stream
	beat := time.NewTicker(api.HeartbeatInterval)
	defer beat.Stop()
	for err == nil {
		err = relay(ctx, st, watch, known, beat.C)
		done()
		if !errors.Is(err, link.ErrWatchEnded) {
			return nil // the client has disconnected, is too slow, or was evicted
		}
		if watch, done, err = rewatch(ctx, st, m.views, beat.C); err != nil {
			return nil
		}
		err = st.Send(api.MessagesOf(known.syncTo(watch.Snapshot))...)
		watch.Snapshot = nil
	}
	done()
	return nil
}

// relay sends a watch's events to the client, along with heartbeats, until the watch ends.
func relay(ctx context.Context, s *api.Stream, w *link.Watch, known *subscriberState, beat <-chan time.Time) error {
	for {
		e, err := w.NextOr(ctx, beat)
		switch {
		case err != nil:
			return err
		case e == nil:
			err = s.Send(operatorHeartbeat)
		default:
			err = s.Send(api.MessagesOf(known.translate(e))...)
		}
		if err != nil {
			return err
		}
	}
}

// rewatch waits for the next cluster view and sends heartbeats in the meantime.
func rewatch(ctx context.Context, s *api.Stream, views Views, beat <-chan time.Time) (*link.Watch, func(), error) {
	for {
		turn, cancel := context.WithTimeout(ctx, time.Second)
		watch, done, err := views.Watch(turn)
		cancel()
		if err == nil || ctx.Err() != nil {
			return watch, done, err
		}
		select {
		case <-beat:
			if err := s.Send(operatorHeartbeat); err != nil {
				return nil, nil, err
			}
		default:
		}
	}
}

var operatorHeartbeat = &master.Event{Type: master.Event_HEARTBEAT.Enum()}

// subscribed sends the first event of a stream, which contains the state of the whole cluster.
func (m *masterAPI) subscribed(ctx context.Context, st *api.Stream, out api.Codec, v *view.View) error {
	body, done, err := m.answers.Build(ctx, "", func(e *encode.Cache) ([][]byte, error) {
		t := encode.NewMessageWriter(out.MediaType == api.MediaProtobuf, e)
		t.Put(t.Fields(nil, &master.Event{Type: master.Event_SUBSCRIBED.Enum()}))
		t.Message(fieldSubscribed, func() {
			t.Message(fieldSubscribedState, func() { writeState(t, v) })
			t.Put(t.Fields(nil, &master.Event_Subscribed{HeartbeatIntervalSeconds: new(api.HeartbeatInterval.Seconds())}))
		})
		return t.Body(), nil
	})
	if err != nil {
		return err
	}
	defer done()
	return st.SendEncoded(body)
}

// maxSubscribers is the maximum number of operator streams. Beyond it, the oldest stream is closed.
const maxSubscribers = 1000

// subscribers holds the open operator streams, oldest first. The zero value is ready to use.
type subscribers struct {
	mu   sync.Mutex
	list []*subscriber
}

type subscriber struct{ evict context.CancelFunc }

// join registers a stream. The returned context is canceled when the stream is evicted. The caller must call the
// returned function when the stream ends.
func (s *subscribers) join(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancel(ctx)
	one := &subscriber{cancel}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = append(s.list, one)
	if len(s.list) > maxSubscribers {
		s.list[0].evict()
		s.list = s.list[1:]
	}
	return ctx, func() { cancel(); s.leave(one) }
}

func (s *subscribers) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.list)
}

func (s *subscribers) leave(one *subscriber) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = slices.DeleteFunc(s.list, func(other *subscriber) bool { return other == one })
}
