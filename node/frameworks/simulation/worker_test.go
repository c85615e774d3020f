package simulation

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"time"

	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/frameworks/storage/transfer"
	"muster/node/volumes/wire"
)

// This file runs the real volume worker, as package mover does, and carries its requests to the simulated nodes.

const (
	// requestLatency is the time that a request takes to reach its node, and a response to reach the leader. Faults
	// and the requests of users can come in between.
	requestLatency = 100 * time.Millisecond
	// unreachableDelay is how long the leader takes to find that it cannot reach a node.
	unreachableDelay = time.Second
)

// backupKey is the value of every secret that the worker reads. The simulated nodes encrypt nothing.
const backupKey = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"

// startWorker gives a new leader its worker.
func (w *world) startWorker() {
	w.workerTasks = newTaskRunner(w)
	log := slog.DiscardHandler
	if w.trace != nil {
		log = slog.NewTextHandler(w.trace, &slog.HandlerOptions{ReplaceAttr: withoutTime})
	}

	term := w.term
	w.worker = transfer.New(transfer.Config{
		Do: w.doInBatch, Network: volumeNetwork{w}, Runtime: w.workerTasks, Log: slog.New(log),
		Term:   func() uint64 { return term },
		Secret: func(_, _, _ string) ([]byte, error) { return []byte(backupKey), nil },
	})
	w.worker.Lead(workerTerm{w.workerTasks})
}

func withoutTime(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey {
		return slog.Attr{}
	}
	return a
}

// stopWorker ends the worker's term, and checks that its tasks exit.
func (w *world) stopWorker() {
	if w.workerTasks == nil {
		return
	}
	if leaked := w.workerTasks.stop(); leaked > 0 {
		w.fail("worker-leak", "%d tasks of the volume worker outlive their term", leaked)
	}
}

func (w *world) wakeWorker() {
	w.worker.Wake()
	w.workerTasks.wake()
}

// callWorker runs a request of a user concurrently, as the API does. The request ends with the term.
func (w *world) callWorker(request func(context.Context, *transfer.Worker) error) {
	worker := w.worker
	workerTerm{w.workerTasks}.Go(func(ctx context.Context) { w.checkRejection(request(ctx, worker)) })
}

// doInBatch is runner.Runner.Do for a task of the worker. Like that, it runs f even if ctx is done.
func (w *world) doInBatch(ctx context.Context, f func(transfer.Catalog, time.Time) error) error {
	var result error
	stored := false
	w.services.enqueue(func(b *batch) {
		result = f(observedCatalog{w.scheduler().Storage(), w, b}, b.now)
		b.stored = append(b.stored, func() {
			stored = true
			w.workerTasks.wake()
		})
	})

	if err := w.workerTasks.block(ctx, func() bool { return stored }); err != nil {
		return err
	}
	return result
}

// observedCatalog tells the model what the worker reports.
type observedCatalog struct {
	*storage.Catalog
	w *world
	b *batch
}

func (c observedCatalog) FinishPass(now time.Time, r protection.PassReport) {
	c.Catalog.FinishPass(now, r)
	c.w.recordPassReport(c.b, r)
}

// volumeNetwork implements transfer.Network.
type volumeNetwork struct{ w *world }

func (volumeNetwork) Peer(agent string) string { return agent }

func (v volumeNetwork) Open(ctx context.Context, agent string, r wire.Request) (transfer.Stream, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	v.w.checkVolumeRequest(r)
	return v.w.sendVolumeRequest(ctx, agent, r), nil
}

// A volumeCall is a request on its way to a node, or being served. It is also the leader's transfer.Stream.
type volumeCall struct {
	wire.Request
	w         *world
	ctx       context.Context
	closed    bool             // by the leader
	responses []volumeResponse // those that have arrived, and have not been awaited

	node        *node // nil if the leader serves the request itself
	arrived     time.Time
	incarnation int       // of the node at that time
	volumes     []*volume // those of Volumes and With
	snapshot    []capture // of a Snapshot
	canceled    error     // set if another request has preempted this one
}

type volumeResponse struct {
	result wire.Result
	data   []byte
	err    error
}

var (
	errUnreachable = errors.New("the node is unavailable")
	errNoUploads   = errors.New("all simulated nodes can read all backups, so they accept no upload")
)

// reachableNode returns the node of an agent, or nil unless it serves the leader's requests.
func (w *world) reachableNode(agent string) *node {
	for _, n := range w.nodes {
		if n.id == agent && n.registered && !n.partitioned {
			return n
		}
	}
	return nil
}

// sendVolumeRequest delivers a request after a delay, even if the leader has canceled it by then.
func (w *world) sendVolumeRequest(ctx context.Context, agent string, r wire.Request) *volumeCall {
	c := &volumeCall{Request: r, w: w, ctx: ctx}
	delay := requestLatency
	if n := w.reachableNode(agent); n != nil {
		delay += n.lag
	}

	w.inTerm(delay, func() {
		c.node = w.reachableNode(agent)
		if c.node == nil && agent != "" {
			c.deliver(unreachableDelay, volumeResponse{err: errUnreachable})
			return
		}
		c.serve()
	})
	return c
}

// respond sends a result or an error to the leader.
func (c *volumeCall) respond(result wire.Result, err error) {
	c.deliver(requestLatency, volumeResponse{result: result, err: err})
}

// deliver loses a response whose node is cut off, although the request has had its effect.
func (c *volumeCall) deliver(delay time.Duration, r volumeResponse) {
	if c.w.trace != nil {
		c.w.logf("volume request %d: %s %v of generation %d: error %v", c.Sequence, c.Operation, c.Volumes, c.Generation, r.err)
	}
	c.w.workerTasks.after(delay, func() {
		if c.node != nil && c.node.partitioned {
			r = volumeResponse{err: errUnreachable}
		}
		c.responses = append(c.responses, r)
	})
}

func (c *volumeCall) isOpen() bool { return !c.closed && c.ctx.Err() == nil }

func (c *volumeCall) Await(_ func(wire.Progress), data io.Writer) (wire.Result, error) {
	if err := c.w.workerTasks.block(c.ctx, func() bool { return c.closed || len(c.responses) > 0 }); err != nil {
		return wire.Result{}, err
	}
	if c.closed {
		return wire.Result{}, io.ErrClosedPipe
	}
	return c.takeResponse(data)
}

func (c *volumeCall) takeResponse(data io.Writer) (wire.Result, error) {
	r := c.responses[0]
	c.responses = slices.Delete(c.responses, 0, 1)
	if r.data != nil {
		if _, err := data.Write(r.data); err != nil {
			return wire.Result{}, err
		}
	}
	return r.result, r.err
}

func (c *volumeCall) Write([]byte) (int, error) { return 0, errNoUploads }
func (c *volumeCall) EndData() error            { return errNoUploads }
func (c *volumeCall) Close()                    { c.closed = true }
