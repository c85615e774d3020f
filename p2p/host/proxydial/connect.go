package proxydial

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
)

// maxHeader limits the size of the proxy's response header, in bytes.
const maxHeader = 16 << 10

// connect opens a tunnel to address with the CONNECT method (RFC 9110, section 9.3.6). The connection's remote address
// is the proxy's, so the mesh draws no conclusions from direct probes of the peer.
func connect(ctx context.Context, dialer *net.Dialer, proxy *url.URL, address string) (net.Conn, error) {
	dial, port := dialer.DialContext, "80"
	switch proxy.Scheme {
	case "http":
	case "https":
		dial, port = (&tls.Dialer{NetDialer: dialer}).DialContext, "443"
	default:
		return nil, fmt.Errorf("the scheme %q is not supported: use http or https", proxy.Scheme)
	}
	conn, err := dial(ctx, "tcp", net.JoinHostPort(proxy.Hostname(), cmp.Or(proxy.Port(), port)))
	if err != nil {
		return nil, err
	}
	if err := interruptible(ctx, conn, func() error { return requestTunnel(conn, proxy.User, address) }); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

func requestTunnel(conn net.Conn, user *url.Userinfo, address string) error {
	request := &http.Request{
		Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address,
		Header: http.Header{"User-Agent": {"muster"}},
	}
	if user != nil {
		password, _ := user.Password()
		credentials := base64.StdEncoding.EncodeToString([]byte(user.Username() + ":" + password))
		request.Header.Set("Proxy-Authorization", "Basic "+credentials)
	}
	if err := request.Write(conn); err != nil {
		return err
	}
	// The response's body is not closed, because that would read from the tunnel.
	response, err := http.ReadResponse(bufio.NewReader(byteReader{io.LimitReader(conn, maxHeader)}), request)
	if err != nil {
		return err
	}
	switch code := response.StatusCode; {
	case code == http.StatusProxyAuthRequired:
		return fmt.Errorf("status %d: put a valid user and password in its URL, as in http://USER:PASSWORD@HOST:PORT", code)
	case code == http.StatusForbidden:
		return fmt.Errorf("status %d: allow that address at the proxy; many proxies allow only port 443", code)
	case code/100 != 2:
		return fmt.Errorf("status %d (%s)", code, http.StatusText(code))
	}
	return nil
}

// byteReader reads one byte at a time, so that a buffer never takes the tunnel's first bytes along with the header.
type byteReader struct{ io.Reader }

func (r byteReader) Read(b []byte) (int, error) { return r.Reader.Read(b[:min(len(b), 1)]) }
