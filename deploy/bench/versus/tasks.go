package versus

import (
	"context"
	"net"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
)

// batchSize is the number of tasks that are submitted together.
const batchSize = 100

// taskRunner is muster or Nomad.
type taskRunner interface {
	// runTasks submits tasks and waits until all have succeeded. It calls running, possibly several times, once a task is
	// reported as running.
	runTasks(ctx context.Context, count int, argv []string, running func()) error
	// Do runs a function in the tasks' network namespace.
	Do(func() error) error
}

// TaskStart measures the series Reported and Connected, with one task at a time. Its arguments are paths of binaries.
func TaskStart(ctx context.Context, muster, nomad string) (Result, error) {
	return compareTasks(ctx, muster, nomad, 20, func(r taskRunner) (sample, error) { return timeTaskStart(ctx, r) })
}

// ShortTasks measures the series Rate.
func ShortTasks(ctx context.Context, muster, nomad string) (Result, error) {
	return compareTasks(ctx, muster, nomad, 4, func(r taskRunner) (sample, error) {
		began := time.Now()
		err := r.runTasks(ctx, batchSize, []string{"/bin/true"}, func() {})
		return sample{Rate: batchSize / time.Since(began).Seconds()}, err
	})
}

func compareTasks(ctx context.Context, muster, nomad string, rounds int, measure func(taskRunner) (sample, error),
) (r Result, err error) {
	var undo cleanups
	defer undo.run(&err)
	ours, err := startMuster(ctx, &undo, muster)
	if err != nil {
		return r, err
	}
	if nomad == "" {
		return alternate(ctx, []taskRunner{ours}, rounds, measure)
	}
	theirs, err := startNomad(ctx, &undo, nomad)
	if err != nil {
		return r, err
	}
	r, err = alternate(ctx, []taskRunner{ours, theirs}, rounds, measure)
	r.Version = theirs.version
	return r, theirs.withLog(err)
}

// timeTaskStart runs a task that connects to this process, and exits when the connection is closed.
func timeTaskStart(ctx context.Context, r taskRunner) (sample, error) {
	var listener net.Listener
	if err := r.Do(func() (err error) {
		listener, err = net.Listen("tcp", "127.0.0.1:0")
		return err
	}); err != nil {
		return nil, err
	}
	argv := []string{"/bin/busybox", "nc", "127.0.0.1", strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)}
	group, ctx := errgroup.WithContext(ctx)
	context.AfterFunc(ctx, func() { listener.Close() })
	held, release := context.WithCancel(ctx)
	defer release()
	var reported, connected time.Duration
	began := time.Now()
	group.Go(func() error {
		return r.runTasks(ctx, 1, argv, func() {
			if reported == 0 {
				reported = time.Since(began)
				release()
			}
		})
	})
	group.Go(func() error {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		connected = time.Since(began)
		<-held.Done()
		return conn.Close()
	})
	err := group.Wait()
	return sample{Reported: reported.Seconds() * 1e3, Connected: connected.Seconds() * 1e3}, err
}
