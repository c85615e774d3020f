//go:build release

package mesos

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/mesos"
)

const (
	idlers      = 10_000
	readers     = 4
	memoryLimit = 512 << 20 // limit for the daemon's memory under the full load, in bytes
)

// flood checks that misbehaving clients do not block a well-behaved framework, and do not make the daemon use too much
// memory.
func flood(t *testing.T, d *e2e.Node) {
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	burst(t, f)
	before := rssOf(d)
	// A client that resumes reading in time receives the queued events, followed by the end of the stream.
	if _, err := io.Copy(io.Discard, slowReader(t, d, dial(t, d)).Body); err != nil {
		t.Errorf("failed to read a slow reader's stream: %v", err)
	}
	var slow []*http.Response
	for range readers {
		conn := dial(t, d)
		slow = append(slow, slowReader(t, d, conn))
	}
	f.LaunchOne("among readers", "true", rename("among-readers"))
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "among-readers")
	full := rssOf(d)

	idle(t, d)
	f.LaunchOne("among idlers", "true", rename("among-idlers"))
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "among-idlers")
	crowded := rssOf(d)
	t.Logf("RSS: %d MB at first, %d MB with slow readers, %d MB with %d more connections", before>>20, full>>20, crowded>>20, idlers)
	if max(crowded, full) > memoryLimit {
		t.Errorf("the daemon uses too much memory: %d MB", max(crowded, full)>>20)
	}
	// The server disconnects slow readers after 30 seconds, so some of these streams may already be closed.
	for _, r := range slow {
		if _, err := io.Copy(io.Discard, r.Body); err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("expected the daemon to close the stream of a slow reader, but reading returned %v", err)
		}
	}
	if n, err := d.Metric(t.Context(), "master/frameworks_connected"); err != nil || n != 1 {
		t.Errorf("%v frameworks are connected, want 1 (%v)", n, err)
	}
}

// burst requests more status updates in one call than any queue can hold. It checks that the client receives them at
// the pace at which it reads.
func burst(t *testing.T, f *e2e.Framework) {
	t.Helper()
	const n = 40_000
	call := unknownTasks(n)
	for i, task := range call.GetReconcile().GetTasks() {
		task.TaskId = &mesos.TaskID{Value: new(fmt.Sprint("t", i))}
	}
	if err := f.Session.Call(t.Context(), call); err != nil {
		t.Fatal(err)
	}
	e2e.Await(t, "all events of a burst", func() bool { return f.Count(func() int { return len(f.States) }) >= n })
	if n := f.Count(func() int { return f.Subscribed }); n != 1 {
		t.Errorf("received SUBSCRIBED %d times, want 1", n)
	}
}

// neverRead opens event streams and never reads them, so that their buffers fill up.
func neverRead(t *testing.T, d *e2e.Node) (list []net.Conn) {
	t.Helper()
	for range readers {
		conn := dial(t, d)
		if err := conn.(*net.TCPConn).SetReadBuffer(4096); err != nil {
			t.Fatal(err)
		}
		slowReader(t, d, conn)
		list = append(list, conn)
	}
	return list
}

func dial(t *testing.T, d *e2e.Node) net.Conn {
	t.Helper()
	conn, err := net.DialTimeout("tcp", d.API(), e2e.Timeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// established reports whether the server side of a local connection is still open. It checks /proc because a client
// that does not read cannot see the close.
func established(t *testing.T, conn net.Conn) bool {
	t.Helper()
	text, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		t.Fatal(err)
	}
	const state = "01"
	local := fmt.Sprintf(":%04X", conn.LocalAddr().(*net.TCPAddr).Port)
	remote := fmt.Sprintf(":%04X", conn.RemoteAddr().(*net.TCPAddr).Port)
	for line := range strings.Lines(string(text)) {
		f := strings.Fields(line) // the server's local address is our remote address
		if len(f) > 3 && strings.HasSuffix(f[1], remote) && strings.HasSuffix(f[2], local) && f[3] == state {
			return true
		}
	}
	return false
}

func rename(id string) func(*mesos.TaskInfo) {
	return func(info *mesos.TaskInfo) { info.TaskId = &mesos.TaskID{Value: &id} }
}

// idle opens connections that send nothing, half a request, or a single request.
func idle(t *testing.T, d *e2e.Node) {
	t.Helper()
	for i := range idlers {
		conn := dial(t, d)
		switch i % 3 {
		case 0:
		case 1: // send half a request
			_, _ = conn.Write([]byte("POST /api/v1/scheduler HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 1000\r\n\r\n{"))
		case 2:
			_, _ = conn.Write([]byte("GET /health HTTP/1.1\r\nHost: x\r\n\r\n"))
			r, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil || r.StatusCode != http.StatusOK {
				t.Fatalf("connection %d: %v", i, err)
			}
		}
	}
}

// slowReader subscribes, reads its framework ID, requests far more events than can be queued, and stops reading.
func slowReader(t *testing.T, d *e2e.Node, conn net.Conn) *http.Response {
	t.Helper()
	body := `{"type":"SUBSCRIBE","subscribe":{"framework_info":{"user":"root","name":"slow","role":"slow","capabilities":[{"type":"PARTITION_AWARE"}]},"suppressed_roles":["slow"]}}`
	if _, err := io.WriteString(conn, "POST /api/v1/scheduler HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: "+strconv.Itoa(len(body))+"\r\n\r\n"+body); err != nil {
		t.Fatal(err)
	}
	_ = conn.SetReadDeadline(time.Now().Add(3 * e2e.Timeout))
	r, err := http.ReadResponse(bufio.NewReaderSize(conn, 16), nil)
	if err != nil || r.StatusCode != http.StatusOK {
		t.Fatalf("subscribe: %v", err)
	}
	head := make([]byte, 300)
	if _, err := io.ReadFull(r.Body, head); err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(head), `"framework_id":{"value":"`)
	framework, _, _ := strings.Cut(rest, `"`)
	flooded(t, d, framework, r.Header.Get(e2e.StreamHeader))
	return r
}

// flooded generates events for a framework until the server closes the framework's event stream.
func flooded(t *testing.T, d *e2e.Node, framework, stream string) {
	t.Helper()
	call := unknownTasks(5000)
	call.FrameworkId = &mesos.FrameworkID{Value: &framework}
	body, err := proto.Marshal(call)
	if err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(e2e.Timeout); time.Now().Before(deadline); {
		code, _, text := e2e.Send(t, http.MethodPost, d.URL()+"/api/v1/scheduler",
			map[string]string{"Content-Type": e2e.MediaProtobuf, e2e.StreamHeader: stream}, strings.NewReader(string(body)))
		if code != http.StatusAccepted && code != http.StatusForbidden && !strings.Contains(text, "cannot be found") {
			t.Fatalf("%d %s", code, text)
		}
		if code != http.StatusAccepted {
			return
		}
	}
	t.Fatal("an unread stream was not closed")
}

// rssOf returns the daemon's resident memory in bytes.
func rssOf(d *e2e.Node) int64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", d.PID()))
	if err != nil {
		return 0
	}
	fields := strings.Fields(string(text))
	pages, err := strconv.ParseInt(fields[1], 10, 64)
	if err != nil {
		d.T.Fatal(err)
	}
	return pages * int64(os.Getpagesize())
}

// The daemon keeps serving while anonymous clients flood it or stop reading, and it disconnects those that never read.
func TestSingleNodeAPISurvivesFloodAndSlowReaders_Long(t *testing.T) {
	t.Parallel()
	d := e2e.StartUnsecuredCluster(t, testbed.Config{Nodes: 1}).Nodes[0]
	pid := d.PID()
	unread := neverRead(t, d)
	e2e.Await(t, "unread streams to be closed", func() bool {
		return !slices.ContainsFunc(unread, func(c net.Conn) bool { return established(t, c) })
	})
	flood(t, d)
	if !d.Running() || d.PID() != pid {
		t.Error("the daemon did not survive the flood")
	}
}
