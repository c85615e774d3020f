package mesos

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// badCall is an invalid request and its expected response.
type badCall struct {
	name   string
	method string // defaults to POST
	header map[string]string
	body   string
	code   int
	text   string // expected substring of the response body; "" expects an empty body
}

// The order of the checks and the error texts follow Mesos: src/master/http.cpp, Master::Http::scheduler.
func badCalls(t *testing.T, d *e2e.Node) {
	url := d.URL() + "/api/v1/scheduler"
	next, stream := subscribeByHand(t, url, plainSubscribe)
	framework := value(next()["subscribed"].(map[string]any)["framework_id"])
	own := func(rest string) string { return `{"framework_id":{"value":"` + framework + `"},` + rest + `}` }
	subscribe := `{"type":"SUBSCRIBE","subscribe":{"framework_info":{"user":"root","name":"x"}}}`
	rows := []badCall{
		{"wrong method", http.MethodGet, nil, "", 405, "Expecting one of { 'POST' }, but received 'GET'"},
		{"another wrong method", http.MethodPut, e2e.Headers(), subscribe, 405, "but received 'PUT'"},
		{"no media type", "", nil, subscribe, 400, "Expecting 'Content-Type' to be present"},
		{"unknown media type", "", map[string]string{"Content-Type": "text/plain"}, subscribe, 415, "Expecting 'Content-Type' of application/json or application/x-protobuf"},
		{"nothing", "", e2e.Headers(), "", 400, "Failed to parse body into JSON: "},
		{"truncated JSON", "", e2e.Headers(), subscribe[:40], 400, "Failed to parse body into JSON: "},
		{"more than one value", "", e2e.Headers(), subscribe + subscribe, 400, "Failed to parse body into JSON: "},
		{"deep JSON", "", e2e.Headers(), strings.Repeat(`{"x":`, 1<<20), 400, "Failed to "},
		{"an array", "", e2e.Headers(), "[" + subscribe + "]", 400, "Failed to convert JSON into Call protobuf: "},
		{"a string instead of a message", "", e2e.Headers(), `{"type":"SUBSCRIBE","subscribe":"x"}`, 400, "Failed to convert JSON into Call protobuf: "},
		{"an array instead of a single value", "", e2e.Headers(), own(`"type":["TEARDOWN"]`), 400, "Failed to convert JSON into Call protobuf: "},
		{"an object instead of a string", "", e2e.Headers(), `{"type":"TEARDOWN","framework_id":{"value":{}}}`, 400, "Failed to convert JSON into Call protobuf: "},
		{"required fields missing", "", e2e.Headers(), `{"type":"SUBSCRIBE","subscribe":{"framework_info":{"name":"x"}}}`, 400, "Missing required fields: "},
		{"no protobuf", "", map[string]string{"Content-Type": e2e.MediaProtobuf}, subscribe, 400, "Failed to parse body into Call protobuf"},
		{"truncated protobuf", "", map[string]string{"Content-Type": e2e.MediaProtobuf}, "\x08\x01\x1a\x7f\x0a", 400, "Failed to parse body into Call protobuf"},
		{"an unknown type", "", e2e.Headers(), own(`"type":"FOO"`), 400, "Failed to validate scheduler::Call: Expecting 'type' to be present"},
		{"no type", "", e2e.Headers(), `{}`, 400, "Failed to validate scheduler::Call: Expecting 'type' to be present"},
		{"no framework", "", e2e.Headers(), `{"type":"TEARDOWN"}`, 400, "Failed to validate scheduler::Call: Expecting 'framework_id' to be present"},
		{"no subscription", "", e2e.Headers(), `{"type":"SUBSCRIBE"}`, 400, "Failed to validate scheduler::Call: Expecting 'subscribe' to be present"},
		{"two IDs", "", e2e.Headers(), own(`"type":"SUBSCRIBE","subscribe":{"framework_info":{"user":"root","name":"x"}}`), 400,
			"'framework_id' differs from 'subscribe.framework_info.id'"},
		{"a short UUID", "", e2e.Headers(e2e.StreamHeader, stream), own(`"type":"ACKNOWLEDGE","acknowledge":{"agent_id":{"value":"a"},"task_id":{"value":"t"},"uuid":"AAAA"}`), 400, "UUID"},
		{"a type from a future version", "", e2e.Headers(e2e.StreamHeader, stream), own(`"type":"UNKNOWN"`), 501, ""},
		{"wrong Accept", "", e2e.Headers("Accept", "text/html"), subscribe, 406, "Expecting 'Accept' to allow "},
		{"an irrelevant Accept header", "", e2e.Headers("Accept", "text/html", e2e.StreamHeader, stream), own(`"type":"REVIVE"`), 202, ""},
		{"SUBSCRIBE on a stream", "", e2e.Headers(e2e.StreamHeader, stream), subscribe, 400, "Subscribe calls should not include the 'Mesos-Stream-Id' header"},
		{"unknown framework", "", e2e.Headers(e2e.StreamHeader, stream), `{"type":"TEARDOWN","framework_id":{"value":"nobody"}}`, 400, "Framework cannot be found"},
		{"no stream", "", e2e.Headers(), own(`"type":"REVIVE"`), 400, "All non-subscribe calls should include the 'Mesos-Stream-Id' header"},
		{"wrong stream", "", e2e.Headers(e2e.StreamHeader, "5f7a2e0c-0000-4000-8000-000000000000"), own(`"type":"REVIVE"`), 400, "didn't match the stream ID currently associated with framework ID"},
		{"a stream ID that is not a UUID", "", e2e.Headers(e2e.StreamHeader, strings.Repeat("x", 4096)), own(`"type":"REVIVE"`), 400, "didn't match"},
		{"a media type with parameters", "", e2e.Headers("Content-Type", "application/json; charset=utf-8", e2e.StreamHeader, stream), own(`"type":"REVIVE"`), 202, ""},
		{"leniency", "", e2e.Headers(e2e.StreamHeader, stream), own(`"type":"DECLINE","unheard":{"of":[1]},"subscribe":null,"decline":{"offer_ids":[{"value":"o"}],"filters":{"refuse_seconds":"0.5"}}`), 202, ""},
		{"20 MB", "", e2e.Headers(), `{"type":"` + strings.Repeat("x", 20<<20), 413, "larger than"},
	}
	for call, field := range map[string]string{
		"ACCEPT": "accept", "DECLINE": "decline", "KILL": "kill", "SHUTDOWN": "shutdown", "ACKNOWLEDGE": "acknowledge", "RECONCILE": "reconcile",
		"MESSAGE": "message", "REQUEST": "request", "UPDATE_FRAMEWORK": "update_framework", "RECONCILE_OPERATIONS": "reconcile_operations",
	} {
		rows = append(rows, badCall{call + " of nothing", "", e2e.Headers(e2e.StreamHeader, stream), own(`"type":"` + call + `"`), 400,
			"Failed to validate scheduler::Call: Expecting '" + field + "' to be present"})
	}
	refused(t, url, rows)

	_, gone := subscribeByHand(t, url, plainSubscribe)
	if gone == stream || len(gone) != 36 {
		t.Errorf("got stream ID %q, want a new UUID that differs from %q", gone, stream)
	}
	notSubscribed(t, url)
	garbage(t, d)
	if code, text := e2e.Post(t, url, stream, own(`"type":"TEARDOWN"`)); code != http.StatusAccepted {
		t.Errorf("TEARDOWN after the invalid calls failed: %d %s", code, text)
	}
}

func refused(t *testing.T, url string, rows []badCall) {
	t.Helper()
	for _, row := range rows {
		method := row.method
		if method == "" {
			method = http.MethodPost
		}
		code, header, text := e2e.Send(t, method, url, row.header, strings.NewReader(row.body))
		if code != row.code || !strings.Contains(text, row.text) || row.code == http.StatusAccepted && text != "" {
			t.Errorf("%s: %d %.300q, want %d %q", row.name, code, text, row.code, row.text)
		}
		if header.Get("Content-Length") == "" {
			t.Errorf("%s: the response has no Content-Length", row.name)
		}
	}
}

// notSubscribed checks that the leader rejects the calls of a framework whose event stream has closed, but still knows
// the framework.
func notSubscribed(t *testing.T, url string) {
	t.Helper()
	r, err := http.Post(url, e2e.MediaJSON, strings.NewReader(
		`{"type":"SUBSCRIBE","subscribe":{"framework_info":{"user":"root","name":"brief","failover_timeout":30}}}`))
	if err != nil {
		t.Fatal(err)
	}
	line := make([]byte, 4096)
	n, err := io.ReadAtLeast(r.Body, line, 100)
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(line[:n]), `"framework_id":{"value":"`)
	framework, _, _ := strings.Cut(rest, `"`)
	r.Body.Close()
	e2e.Await(t, "the stream to close", func() bool {
		code, text := e2e.Post(t, url, r.Header.Get(e2e.StreamHeader), `{"framework_id":{"value":"`+framework+`"},"type":"REVIVE"}`)
		return code == http.StatusForbidden && text == "Framework is not subscribed"
	})
	if code, text := e2e.Post(t, strings.TrimSuffix(url, "/scheduler"), "", `{"type":"TEARDOWN","teardown":{"framework_id":{"value":"`+framework+`"}}}`); code != http.StatusOK && code != http.StatusAccepted {
		t.Errorf("operator TEARDOWN failed: %d %s", code, text)
	}
}

// garbage sends data that is not valid HTTP.
func garbage(t *testing.T, d *e2e.Node) {
	t.Helper()
	for name, text := range map[string]string{
		"noise":         "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n",
		"a huge header": "GET / HTTP/1.1\r\nHost: x\r\nX: " + strings.Repeat("x", 200<<10) + "\r\n\r\n",
		"a huge line":   "GET /" + strings.Repeat("x", 200<<10) + " HTTP/1.1\r\n\r\n",
	} {
		conn, err := net.Dial("tcp", d.API())
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.SetDeadline(time.Now().Add(e2e.Timeout))
		_, _ = conn.Write([]byte(text)) // the server may close the connection early
		if r, err := http.ReadResponse(bufio.NewReader(conn), nil); err == nil && r.StatusCode/100 != 4 {
			t.Errorf("%s: %s", name, r.Status)
		}
		conn.Close()
	}
}

// badSubscriptions checks that, as in Mesos, an invalid subscription gets status 200 and an ERROR event, after which
// the stream is closed.
func badSubscriptions(t *testing.T, d *e2e.Node) {
	url := d.URL() + "/api/v1/scheduler"
	info := func(rest string) string { return `{"user":"root","name":"x"` + rest + `}` }
	for name, row := range map[string]struct{ body, text string }{
		"a role with a slash at its end":              {`{"framework_info":` + info(`,"role":"a/"`) + `}`, "/"},
		"a role that contains ..":                     {`{"framework_info":` + info(`,"role":"a/../b"`) + `}`, ".."},
		"roles without MULTI_ROLE":                    {`{"framework_info":` + info(`,"roles":["a"]`) + `}`, "roles"},
		"a role and MULTI_ROLE":                       {`{"framework_info":` + info(`,"role":"a","capabilities":[{"type":"MULTI_ROLE"}]`) + `}`, "role"},
		"a role twice":                                {`{"framework_info":` + info(`,"roles":["a","a"],"capabilities":[{"type":"MULTI_ROLE"}]`) + `}`, "uplicate"},
		"suppressing a role that the framework lacks": {`{"framework_info":` + info(`,"role":"a"`) + `,"suppressed_roles":["b"]}`, "b"},
	} {
		r, err := http.Post(url, e2e.MediaJSON, strings.NewReader(`{"type":"SUBSCRIBE","subscribe":`+row.body+`}`))
		if err != nil {
			t.Fatal(err)
		}
		end := time.AfterFunc(e2e.Timeout, func() { r.Body.Close() })
		b, err := io.ReadAll(r.Body) // returns because the server closes the stream
		end.Stop()
		r.Body.Close()
		if r.StatusCode != http.StatusOK || err != nil || !bytes.Contains(b, []byte(`"type":"ERROR"`)) || !bytes.Contains(b, []byte(row.text)) {
			t.Errorf("%s: %s, %v, %s", name, r.Status, err, b)
		}
	}
}

func badOperatorCalls(t *testing.T, d *e2e.Node) {
	for _, api := range []string{d.URL(), d.AgentURL()} {
		refused(t, api+"/api/v1", []badCall{
			{"wrong method", http.MethodGet, nil, "", 405, "Expecting one of { 'POST' }"},
			{"no media type", "", nil, `{"type":"GET_HEALTH"}`, 400, "Expecting 'Content-Type' to be present"},
			{"unknown media type", "", map[string]string{"Content-Type": "text/xml"}, `{"type":"GET_HEALTH"}`, 415, "Expecting 'Content-Type' of"},
			{"truncated", "", e2e.Headers(), `{"type":`, 400, "Failed to parse body into JSON"},
			{"wrong type", "", e2e.Headers(), `{"type":"READ_FILE","read_file":7}`, 400, "Failed to convert JSON into Call protobuf"},
			{"unknown type", "", e2e.Headers(), `{"type":"GET_RICH"}`, 400, "Expecting 'type' to be present"},
			{"wrong Accept", "", e2e.Headers("Accept", "text/html"), `{"type":"GET_HEALTH"}`, 406, "Expecting 'Accept'"},
			{"a valid call", "", e2e.Headers(), `{"type":"GET_HEALTH"}`, 200, `{"type":"GET_HEALTH","get_health":{"healthy":true}}`},
			{"a missing file", "", e2e.Headers(), `{"type":"READ_FILE","read_file":{"path":"/etc/passwd","offset":0}}`, 404, "not found"},
			{"a huge call", "", e2e.Headers(), `{"type":"` + strings.Repeat("x", 20<<20), 413, "larger than"},
		})
	}
}

// unknownTasks returns a RECONCILE call for n unknown tasks, which produces n status updates.
func unknownTasks(n int) *scheduler.Call {
	list := make([]*scheduler.Call_Reconcile_Task, n)
	for i := range list {
		list[i] = &scheduler.Call_Reconcile_Task{TaskId: &mesos.TaskID{Value: new(strings.Repeat("x", 200))}}
	}
	return &scheduler.Call{Type: scheduler.Call_RECONCILE.Enum(), Reconcile: &scheduler.Call_Reconcile{Tasks: list}}
}
