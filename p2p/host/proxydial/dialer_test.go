package proxydial

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// serve handles one connection and then holds it open. Without a handler, the address refuses connections.
func serve(t *testing.T, handle func(net.Conn)) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	if handle == nil { // a port that this test holds, at another address
		return strings.Replace(l.Addr().String(), "127.0.0.1", "127.83.0.1", 1)
	}
	go func() {
		if c, err := l.Accept(); err == nil {
			defer c.Close()
			handle(c)
			<-t.Context().Done()
		}
	}()
	return l.Addr().String()
}

func TestDialerFallsBackToTheProxy(t *testing.T) {
	says := func(text string) func(net.Conn) { return func(c net.Conn) { io.WriteString(c, text) } }
	responds := func(text string) func(net.Conn) {
		return func(c net.Conn) {
			r, err := http.ReadRequest(bufio.NewReader(c))
			if err == nil && r.Method == "CONNECT" && r.Header.Get("Proxy-Authorization") == "Basic dTpzM0BjcmV0" {
				io.WriteString(c, text)
			}
			c.Close()
		}
	}
	silent, tunnels := says(""), responds("HTTP/1.1 200 OK\r\nVia: x\r\n\r\nproxy\n")
	late := func(c net.Conn) { c.Read(make([]byte, 1)); says("direct\n")(c) }
	for name, c := range map[string]struct {
		peer, proxy func(net.Conn)
		want        string
	}{
		"unresponsive proxy":          {says("direct\n"), silent, "direct"},
		"rejecting firewall":          {nil, tunnels, "proxy\n"},
		"intercepting firewall":       {silent, tunnels, "proxy\n"},
		"busy peer and stopped proxy": {late, nil, "direct"},
		"wrong password":              {nil, responds("HTTP/1.1 407 No\r\n\r\n"), "valid user and password"},
		"forbidden port":              {nil, responds("HTTP/1.1 403 No\r\n\r\n"), "only port 443"},
		"endless header":              {nil, says("HTTP/1.1 200 OK\r\n" + strings.Repeat("A: b\r\n", 4000)), "the proxy"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			proxy := &url.URL{Scheme: "http", Host: serve(t, c.proxy), User: url.UserPassword("u", "s3@cret")}
			d := Dialer{Direct: &net.Dialer{}, Proxy: func(*url.URL) (*url.URL, error) { return proxy, nil }}
			var got string
			conn, err := d.DialContext(t.Context(), "tcp", serve(t, c.peer))
			if err == nil {
				defer conn.Close()
				if c.proxy == nil {
					io.WriteString(conn, "?")
				}
				got, err = bufio.NewReader(conn).ReadString('\n')
			}
			if err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, c.want) || strings.Contains(got, "cret") {
				t.Errorf("got %q, want %q and no password", got, c.want)
			}
		})
	}
}
