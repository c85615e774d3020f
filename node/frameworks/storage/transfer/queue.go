package transfer

import (
	"context"
	"slices"

	"muster/node/frameworks/storage"
)

// passQueue names a queue, and how many may be served concurrently.
type passQueue struct {
	id    string // of an agent or an instance
	limit int
}

// queue is a semaphore that admits tasks in the order of their arrival. Worker.mu guards it.
type queue struct {
	key     passQueue
	members []Signal // those of the first key.limit members are closed
}

// enterQueues takes a place in each queue, in the given order. It fails when obsolete, which may be nil, is closed.
func (w *Worker) enterQueues(ctx context.Context, obsolete Signal, all ...passQueue) (leave func(), _ error) {
	var exits []func()
	leave = func() {
		for _, exit := range exits {
			exit()
		}
	}

	for _, key := range all {
		admitted, exit := w.joinQueue(key)
		exits = append(exits, exit)
		received, err := w.cfg.Runtime.Wait(ctx, Forever, obsolete, admitted)
		if err == nil && received != admitted {
			err = storage.ErrObsolete
		}
		if err != nil {
			leave()
			return nil, err
		}
	}
	return leave, nil
}

// joinQueue adds a member to a queue. The caller must call exit, even if it has not been admitted.
func (w *Worker) joinQueue(key passQueue) (admitted Signal, exit func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	q := w.queues[key]
	if q == nil {
		q = &queue{key: key}
		w.queues[key] = q
	}

	admitted = newSignal()
	q.members = append(q.members, admitted)
	if len(q.members) <= key.limit {
		close(admitted)
	}
	return admitted, func() { w.exitQueue(q, admitted) }
}

func (w *Worker) exitQueue(q *queue, member Signal) {
	w.mu.Lock()
	defer w.mu.Unlock()
	at := slices.Index(q.members, member)
	q.members = slices.Delete(q.members, at, at+1)
	if at < q.key.limit && len(q.members) >= q.key.limit {
		close(q.members[q.key.limit-1])
	}
	if len(q.members) == 0 && w.queues[q.key] == q { // a new term has its own queues
		delete(w.queues, q.key)
	}
}
