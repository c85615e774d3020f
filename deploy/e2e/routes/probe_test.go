package routes

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/deploy/testbed"
)

type request struct{ method, port, path, body string }

func parseRequest(line string) request {
	r := request{port: ":5050"}
	r.method, line, _ = strings.Cut(line, " ")
	r.path, r.body, _ = strings.Cut(line, " ")
	if path, ok := strings.CutPrefix(r.path, ":5051"); ok {
		r.port, r.path = ":5051", path
	}
	return r
}

// attempts numbers the requests. The first number has as many digits as the last.
var attempts atomic.Int64

func nextAttempt() int { return 100000 + int(attempts.Add(1)) }

func (r request) numbered(n int) request {
	r.path = strings.ReplaceAll(r.path, "$N", strconv.Itoa(n))
	r.body = strings.ReplaceAll(r.body, "$N", strconv.Itoa(n))
	return r
}

type response struct {
	from    string // the client's address, which identifies the request in the audit log
	status  int
	header  http.Header
	body    []byte
	records []string // the IDs of its audit records
}

// send sends a request from an address of its own. Unlike http.Client, it returns the response even if the server
// closes the connection before it has read the body.
func (r request) send(d *testbed.Machine, token string) (*response, error) {
	req, err := http.NewRequest(r.method, "http://"+d.IP+r.port+r.path, strings.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	if req.URL.Path == "/v2/events" {
		req.Header.Set("Accept", "text/event-stream")
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	n := nextAttempt()
	from := net.IPv4(127, byte(n>>16), byte(n>>8), byte(n))
	conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: from}}).Dial("tcp", req.Host)
	if err != nil {
		return nil, err
	}
	var writer sync.WaitGroup
	defer writer.Wait()
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(testbed.Timeout)); err != nil {
		return nil, err
	}
	writer.Go(func() { _ = req.Write(conn) }) // fails if the server rejects the body
	got, err := http.ReadResponse(bufio.NewReader(conn), req)
	if err != nil {
		return nil, err
	}
	out := &response{from: from.String(), status: got.StatusCode, header: got.Header}
	if !strings.HasPrefix(got.Header.Get("Content-Type"), "text/event-stream") {
		out.body, err = io.ReadAll(got.Body)
	}
	return out, err
}

func (r *response) code() string { return strconv.Itoa(r.status) + strings.Repeat("*", len(r.records)) }

// format returns the content type and, for an error in JSON, its keys.
func (r *response) format() string {
	kind, _, _ := strings.Cut(r.header.Get("Content-Type"), ";")
	kind = cmp.Or(strings.TrimSuffix(strings.TrimPrefix(kind, "application/"), "/plain"), "untyped")
	var object map[string]any
	if r.status >= 400 && json.Unmarshal(r.body, &object) == nil {
		kind += "{" + strings.Join(slices.Sorted(maps.Keys(object)), ",") + "}"
	}
	return kind
}

// variable matches the parts of a message that differ between nodes or runs.
var variable = regexp.MustCompile(`127(\.\d+){3}|node[12]|\b1\d{5}\b|[0-9a-f-]{36}\S*|\w{26,}|there are: .*`)

func (r *response) summary() string {
	out := r.code() + " " + r.format()
	for _, name := range []string{"Allow", "Cache-Control", "Retry-After"} {
		if value := r.header.Get(name); value != "" {
			out += fmt.Sprintf(" [%s: %s]", name, value)
		}
	}
	for _, name := range []string{"Location", "Marathon-Deployment-Id"} {
		if r.header.Get(name) != "" {
			out += " [" + name + "]"
		}
	}
	if r.status < 400 {
		return out
	}
	var failure struct{ Message string }
	if json.Unmarshal(r.body, &failure) != nil {
		failure.Message = string(r.body)
	}
	message := variable.ReplaceAllString(strings.Join(strings.Fields(failure.Message), " "), "_")
	return strings.TrimSpace(fmt.Sprintf("%s %.60s", out, message))
}
