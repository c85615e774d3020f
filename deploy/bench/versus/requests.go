package versus

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
)

// Requests lists the HTTP requests of a first `compose up`, each as its method and path.
type Requests struct {
	Before []string // up to the last upload
	After  []string // without Polls
	Polls  []string // repeated queries to a node that has not opened the published ports yet
}

// UpRequests deploys a new project of each size, which counts services and jobs and is at least 3.
func UpRequests(ctx context.Context, muster string, sizes ...int) (all []Requests, err error) {
	var undo cleanups
	defer undo.run(&err)
	m, err := startWithImage(ctx, &undo, muster)
	if err != nil {
		return nil, err
	}
	proxy, err := startRecorder(&undo, m)
	if err != nil {
		return nil, err
	}

	for _, size := range sizes {
		if err := m.write("compose.yaml", projectOfSize(size)); err != nil {
			return nil, err
		}
		if err := m.run(ctx, muster, "compose", "-p", "shop", "up", "--api", proxy.address); err != nil {
			return nil, err
		}
		all = append(all, proxy.take())
		if err := m.down(ctx); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// projectOfSize adds services to releaseFile. Every fifth publishes a port, and every twentieth is a job.
func projectOfSize(size int) string {
	var more strings.Builder
	for i := 4; i <= size; i++ {
		switch {
		case i%20 == 0:
			fmt.Fprintf(&more, "  seed%d: {image: box, command: [\"true\"]}\n", i)
			fmt.Fprintf(&more, "  web%d: {<<: *server, depends_on: {seed%[1]d: {condition: %s}}}\n",
				i, "service_completed_successfully")
			i++
		case i%5 == 0:
			fmt.Fprintf(&more, "  web%d: {<<: *web, ports: [\"%d:8080\"]}\n", i, 8000+i)
		default:
			fmt.Fprintf(&more, "  web%d: *server\n", i)
		}
	}
	return fmt.Sprintf(releaseFile, &more)
}

// recorder is a proxy for a node's API.
type recorder struct {
	address string

	mu       sync.Mutex
	requests Requests
}

func startRecorder(undo *cleanups, m *musterNode) (*recorder, error) {
	var listener net.Listener
	err := m.Do(func() (err error) {
		listener, err = net.Listen("tcp", "127.0.0.1:0")
		return err
	})
	if err != nil {
		return nil, err
	}

	transport := &http.Transport{DialContext: func(_ context.Context, network, address string) (c net.Conn, err error) {
		err = m.Do(func() error {
			c, err = net.Dial(network, address)
			return err
		})
		return c, err
	}}
	r := &recorder{address: listener.Addr().String()}
	server := &http.Server{Handler: &httputil.ReverseProxy{Transport: transport, Rewrite: func(p *httputil.ProxyRequest) {
		r.record(p.In)
		p.SetURL(&url.URL{Scheme: "http", Host: m.daemon.API()})
	}}}

	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	undo.add(func() error {
		defer transport.CloseIdleConnections()
		closeErr := server.Close()
		if err := <-served; !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return closeErr
	})
	return r, nil
}

func (r *recorder) record(request *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	line := request.Method + " " + request.URL.Path
	isUpload := strings.HasPrefix(line, "PUT /muster/v1/configs/")
	isPortQuery := strings.HasPrefix(line, "GET /muster/v1/network")

	switch seen := &r.requests; {
	case isUpload:
		seen.Before = slices.Concat(seen.Before, seen.After, seen.Polls, []string{line})
		seen.After = nil
		seen.Polls = nil
	case isPortQuery && slices.Contains(seen.After, line):
		seen.Polls = append(seen.Polls, line)
	default:
		seen.After = append(seen.After, line)
	}
}

// take returns the requests since its last call.
func (r *recorder) take() Requests {
	r.mu.Lock()
	defer r.mu.Unlock()
	requests := r.requests
	r.requests = Requests{}
	return requests
}
