package matrix

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// stream is a client of testdata/app.sh. It writes numbered rows to one file, and records those that are acknowledged.
// Only one goroutine uses it at a time.
type stream struct {
	name  string // the prefix of its rows
	file  string
	ports []int  // of the services that mount the file
	shop  string // if set, the only node that it connects to
	index string // if set, the instance that it looks for
	job   string // if set, each request is a run of this job

	home    string // the node that had its data at first
	via     string // the node that last responded
	sent    int
	written []write
}

// write is an acknowledged row.
type write struct {
	row  string
	time time.Time // of the acknowledgment
}

// response is the output of testdata/app.sh.
type response struct {
	version string
	boot    string // differs for each start of a container
	rows    []string
}

func parseResponse(text string) (r response, err error) {
	_, rest, _ := strings.Cut(text, "instance=")
	greeting, body, _ := strings.Cut(rest, "\n")
	rows := strings.Fields(body)
	end := slices.Index(rows, "ok")
	if end < 0 {
		return r, fmt.Errorf("incomplete response %q", text)
	}
	_, greeting, _ = strings.Cut(greeting, " version=")
	r.version, r.boot, _ = strings.Cut(greeting, " boot=")
	r.rows = rows[:end]
	return r, nil
}

func (s *stream) put(ctx context.Context, cl *cluster) error {
	s.sent++
	row := fmt.Sprint(s.name, "-", s.sent)
	_, err := s.request(ctx, cl, s.sent, "put "+s.file+" "+row)
	if err == nil {
		s.written = append(s.written, write{row, time.Now()})
	}
	return err
}

// request sends a request to the n-th service that mounts the file, through the first node that responds.
func (s *stream) request(ctx context.Context, cl *cluster, n int, request string) (response, error) {
	if s.job != "" {
		ctx, cancel := context.WithTimeout(ctx, testbed.Timeout)
		defer cancel()
		out, _, err := cl.shell(ctx, fmt.Sprintf("muster job start %s --follow REQUEST='%s'", s.job, request))
		if err != nil {
			return response{}, err
		}
		return parseResponse(out)
	}
	candidates := []string{s.shop}
	if s.shop == "" {
		first := max(0, slices.Index(nodes, s.via))
		candidates = slices.Concat(nodes[first:], nodes[:first])
	}
	failures := errors.New("no instance responded")
	for _, node := range slices.DeleteFunc(candidates, cl.isDead) {
		text, err := s.exchange(ctx, cl, fmt.Sprint(cl.machine(node).Address, ":", s.ports[n%len(s.ports)]), request)
		if err == nil {
			s.via = node
			return parseResponse(text)
		}
		failures = fmt.Errorf("%w; %s: %w", failures, node, err)
	}
	return response{}, failures
}

func (s *stream) exchange(ctx context.Context, cl *cluster, address, request string) (string, error) {
	conn, err := cl.laptop.Dial(ctx, "tcp", address)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(e2e.AttemptTimeout)); err != nil {
		return "", err
	}
	reader := bufio.NewReader(conn)
	greeting, err := reader.ReadString('\n')
	if err != nil {
		return "", err
	}
	if s.index != "" && !strings.HasPrefix(greeting, "instance="+s.index+" ") {
		return "", errors.New("it runs another instance")
	}
	if _, err := fmt.Fprintln(conn, request); err != nil {
		return "", err
	}
	body, err := io.ReadAll(reader)
	return greeting + string(body), err
}

// writeUntilDone writes rows at a steady rate. A failed write is not recorded, so it may be stored or not.
func (s *stream) writeUntilDone(ctx context.Context, cl *cluster) {
	interval := 500 * time.Millisecond
	if s.job != "" {
		interval = 2 * time.Second // each write starts a container
	}
	for {
		_ = s.put(ctx, cl) // instances are down during most operations
		if testbed.Pause(ctx, interval) != nil {
			return
		}
	}
}

// absent returns the writes that are not among the rows.
func absent(writes []write, rows []string) []write {
	return slices.DeleteFunc(slices.Clone(writes), func(w write) bool { return slices.Contains(rows, w.row) })
}

func (w write) String() string { return w.row + " at " + w.time.Format("15:04:05.000") }
