package proxy

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"net"
	"os"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/network/companion"
	"muster/node/network/ingress/traffic"
)

// MetricsSocket is the name of the socket in Config.Dir on which the proxy sends its request counts to the daemon.
const MetricsSocket = "muster-metrics.sock"

const (
	feedInterval     = time.Second
	feedWriteTimeout = 5 * time.Second
)

// feedMessage is one line on MetricsSocket.
type feedMessage struct {
	Batches []traffic.Batch `json:"batches,omitempty"`
	// Draining means that the socket now belongs to the next proxy. This one continues to send until it exits.
	Draining bool `json:"draining,omitempty"`
}

// metricsFeed sends each count to the daemon once, and keeps a backlog while no daemon is connected.
type metricsFeed struct {
	counter *requestCounter
	backlog traffic.Backlog
	daemon  net.Conn // nil unless a daemon has connected
}

// startMetricsFeed takes over MetricsSocket. It releases the socket when running is done, and sends the last counts
// when serving is done. After a failure, the proxy works without metrics.
func (p *Proxy) startMetricsFeed(running, serving context.Context) {
	listener, err := listenForDaemon(p.cfg.Dir)
	if err != nil {
		p.log.Warn("failed to open the socket for request metrics", "err", err)
		return
	}
	context.AfterFunc(running, func() { listener.Close() })

	accepted := make(chan net.Conn)
	p.running.Go(func() {
		defer close(accepted)
		for {
			conn, err := listener.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err != nil { // such as a lack of file descriptors
				backoff.Sleep(running, listenRetry)
				continue
			}
			select {
			case accepted <- conn:
			case <-serving.Done():
				conn.Close()
			}
		}
	})
	p.running.Go(func() { (&metricsFeed{counter: p.counter}).run(serving, accepted) })
}

func listenForDaemon(dir string) (listener *net.UnixListener, err error) {
	err = companion.WithSocketPath(dir, MetricsSocket, func(path string) error {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		listener, err = net.ListenUnix("unix", &net.UnixAddr{Name: path})
		return err
	})
	if err == nil {
		listener.SetUnlinkOnClose(false) // by then, the name may belong to the next proxy
	}
	return listener, err
}

// run sends the counts until ctx is done. It has no timer while there are no requests.
func (f *metricsFeed) run(ctx context.Context, accepted <-chan net.Conn) {
	defer f.disconnect()
	var due <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			f.flush()
			return
		case <-f.counter.started:
			due = time.After(feedInterval)
		case <-due:
			f.flush()
		case conn, listening := <-accepted:
			if listening {
				f.disconnect()
				f.daemon = conn
				f.flush()
			} else {
				accepted = nil
				f.send(feedMessage{Draining: true})
			}
		}
	}
}

func (f *metricsFeed) flush() {
	if batch := f.counter.take(); len(batch.Rows) > 0 {
		f.backlog.Add(batch)
	}
	if batches := f.backlog.Batches(); len(batches) > 0 && f.send(feedMessage{Batches: batches}) {
		f.backlog = traffic.Backlog{}
	}
}

// send reports whether the whole message was written. The daemon ignores an incomplete line, so it is safe to repeat.
func (f *metricsFeed) send(m feedMessage) bool {
	if f.daemon == nil {
		return false
	}
	_ = f.daemon.SetWriteDeadline(time.Now().Add(feedWriteTimeout)) // if it fails, so does the write
	if err := json.NewEncoder(f.daemon).Encode(m); err != nil {
		f.disconnect()
		return false
	}
	return true
}

func (f *metricsFeed) disconnect() {
	if f.daemon != nil {
		f.daemon.Close()
		f.daemon = nil
	}
}

// ReadMetrics passes the request counts of the proxy that uses dir, and of its successors, to receive until ctx is
// done. It runs in the daemon. While one proxy replaces another, it calls receive concurrently.
func ReadMetrics(ctx context.Context, dir string, receive func([]traffic.Batch)) {
	var readers sync.WaitGroup
	defer readers.Wait()
	pause := backoff.Backoff{Min: 50 * time.Millisecond, Max: 5 * time.Second}
	for {
		if conn, err := dialMetrics(dir); err == nil { // otherwise no proxy runs, which the supervisor reports
			replaced := make(chan struct{})
			readers.Go(func() { readFeed(ctx, conn, receive, sync.OnceFunc(func() { close(replaced) })) })
			<-replaced
			pause.Reset()
		}
		if !backoff.Sleep(ctx, pause.Next()) {
			return
		}
	}
}

func dialMetrics(dir string) (conn net.Conn, err error) {
	err = companion.WithSocketPath(dir, MetricsSocket, func(path string) error {
		conn, err = net.Dial("unix", path)
		return err
	})
	return conn, err
}

// readFeed reads from one proxy until it exits. It calls replaced when that proxy no longer owns the socket.
func readFeed(ctx context.Context, conn net.Conn, receive func([]traffic.Batch), replaced func()) {
	defer replaced()
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	for lines := bufio.NewReader(conn); ; {
		line, err := lines.ReadBytes('\n')
		var m feedMessage
		if err != nil || json.Unmarshal(line, &m) != nil {
			return
		}
		if len(m.Batches) > 0 {
			receive(m.Batches)
		}
		if m.Draining {
			replaced()
		}
	}
}
