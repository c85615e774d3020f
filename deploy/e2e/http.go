package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"muster/deploy/testbed"
)

// The media types and the stream header of the Mesos APIs.
const MediaJSON, MediaProtobuf, StreamHeader = "application/json", "application/x-protobuf", "Mesos-Stream-Id"

// Headers returns HTTP headers that consist of a JSON Content-Type and the given key-value pairs.
func Headers(pairs ...string) map[string]string {
	h := map[string]string{"Content-Type": MediaJSON}
	for i := 0; i < len(pairs); i += 2 {
		h[pairs[i]] = pairs[i+1]
	}
	return h
}

// Send makes one HTTP request with the given headers and without compression.
func Send(t *testing.T, method, url string, header map[string]string, body io.Reader) (code int, got http.Header, text string) {
	t.Helper()
	r, err := http.NewRequest(method, url, body)
	if err != nil {
		t.Fatal(err)
	}
	for k, v := range header {
		r.Header.Set(k, v)
	}
	h := http.Client{Timeout: Timeout, Transport: &http.Transport{DisableCompression: true, DisableKeepAlives: true}}
	resp, err := h.Do(r)
	if err != nil {
		t.Fatalf("%s %s: %v", method, url, err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatalf("%s %s: %v", method, url, err)
	}
	return resp.StatusCode, resp.Header, string(b)
}

// Get returns the status and the body of a GET request.
func Get(t *testing.T, url string) (code int, text string) {
	t.Helper()
	code, _, text = Send(t, http.MethodGet, url, nil, nil)
	return code, text
}

// Post sends a JSON call, with a Mesos stream ID unless stream is empty.
func Post(t *testing.T, url, stream, body string) (code int, text string) {
	t.Helper()
	r, err := http.NewRequest(http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	if stream != "" {
		r.Header.Set("Mesos-Stream-Id", stream)
	}
	h := http.Client{Timeout: Timeout}
	got, err := h.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer got.Body.Close()
	b, err := io.ReadAll(got.Body)
	if err != nil {
		t.Fatal(err)
	}
	return got.StatusCode, string(b)
}

// GetBody sends one request on a new connection, so that the client never retries it.
func GetBody(dial func(context.Context, string, string) (net.Conn, error), url, host string) (string, error) {
	request, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	request.Host = host
	web := http.Client{Timeout: Timeout, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	reply, err := web.Do(request)
	if err != nil {
		return "", err
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	if err == nil && reply.StatusCode != http.StatusOK {
		err = fmt.Errorf("status %d: %s", reply.StatusCode, bytes.TrimSpace(body))
	}
	return string(body), err
}

// BodyOrError returns the body of a response, or the error.
func BodyOrError(response *http.Response, err error) string {
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err.Error()
	}
	return string(body)
}

// AwaitBody repeats a GET request until its response has the given body.
func AwaitBody(t *testing.T, c *http.Client, url, want string) {
	t.Helper()
	got := ""
	responds := func() bool { got = BodyOrError(c.Get(url)); return got == want }
	if err := testbed.Await(t.Context(), url, responds); err != nil {
		t.Fatalf("%v: got %q, want %q", err, got, want)
	}
}

// ServeConnectProxy runs an HTTP proxy that allows only tunnels to port 443, as Squid does by default.
func ServeConnectProxy(t *testing.T, address string) io.Closer {
	listener, err := net.Listen("tcp", address)
	NoError(t, err)
	t.Cleanup(func() { listener.Close() })
	go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodConnect || !strings.HasSuffix(r.Host, ":443") {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		server, err := net.Dial("tcp", r.Host)
		if err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		defer server.Close()
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		io.WriteString(client, "HTTP/1.1 200 Connection established\r\n\r\n")
		go func() { io.Copy(client, server); client.Close() }()
		io.Copy(server, client)
	}))
	return listener
}
