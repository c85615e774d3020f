package fetch

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/textproto"
	"net/url"
	"strings"

	"github.com/jlaffaye/ftp"

	"muster/isolate/egress"
)

// getFTP starts an FTP download in passive mode. As in curl, the ftps scheme means implicit TLS.
func (f *Fetcher) getFTP(ctx context.Context, u *url.URL) (content, error) {
	port := "21"
	var options []ftp.DialOption
	var encrypt *tls.Config
	if u.Scheme == "ftps" {
		port, encrypt = "990", &tls.Config{ServerName: u.Hostname(), ClientSessionCache: tls.NewLRUClientSessionCache(1)}
		options = append(options, ftp.DialWithTLS(encrypt))
	}
	address := net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port))
	user, password := "anonymous", "anonymous"
	if u.User != nil {
		user = u.User.Username()
		password, _ = u.User.Password()
	}
	// The path starts in the login directory. A second slash, or %2F, makes it absolute (RFC 1738, 3.2.2).
	path := strings.TrimPrefix(u.Path, "/")
	return f.withStallTimeout(ctx, func(ctx context.Context) (content, error) {
		server, err := ftp.Dial(address, append(options, ftp.DialWithDialFunc(f.dialer(ctx, u.Hostname(), encrypt)))...)
		if err != nil {
			return content{}, err
		}
		if err := server.Login(user, password); err != nil {
			return content{}, errors.Join(err, server.Quit())
		}
		size, err := server.FileSize(path)
		if err != nil {
			size = -1 // not every server supports SIZE
		}
		body, err := server.Retr(path)
		if err != nil {
			return content{}, errors.Join(err, server.Quit())
		}
		return content{ReadCloser: ftpBody{body, server}, size: size, mode: plainMode}, nil
	})
}

// dialer returns a dial function for an FTP transfer. Its connections are closed when ctx is canceled. The function
// always connects to the given host, so the server can choose the port of the data connection but cannot redirect it to
// another host.
func (f *Fetcher) dialer(ctx context.Context, host string, encrypt *tls.Config) func(network, address string) (net.Conn, error) {
	isControl := true // the first connection
	return func(network, address string) (net.Conn, error) {
		_, port, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		dialer := net.Dialer{Timeout: f.cfg.Stall, Control: egress.FromContext(ctx).Control}
		c, err := dialer.DialContext(ctx, network, net.JoinHostPort(host, port))
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { _ = c.Close() }) // the reader reports the cause of the cancellation
		conn := c
		if isControl {
			conn, isControl = &controlConn{Conn: c}, false
		}
		if encrypt != nil {
			return tlsConn{tls.Client(conn, encrypt)}, nil
		}
		return conn, nil
	}
}

const maxFTPReplies = 1 << 20 // bytes in one session

var errLongFTPReply = errors.New("the FTP server's replies are too long")

// controlConn limits the size of the server's replies, which the FTP client holds in memory.
type controlConn struct {
	net.Conn
	received int
}

func (c *controlConn) Read(b []byte) (int, error) {
	if c.received > maxFTPReplies {
		return 0, errLongFTPReply
	}
	n, err := c.Conn.Read(b)
	c.received += n
	return n, err
}

// tlsConn ignores errors from Close. A server may close the connection without waiting for TLS close_notify, and that
// must not be reported as a failed transfer.
type tlsConn struct{ *tls.Conn }

func (c tlsConn) Close() error {
	_ = c.Conn.Close()
	return nil
}

// ftpBody is a file that an FTP server is sending.
type ftpBody struct {
	*ftp.Response
	server *ftp.ServerConn
}

// Read returns io.EOF only if the server confirms the transfer. EOF on the data connection is not enough, because an
// aborted transfer also closes it.
func (r ftpBody) Read(b []byte) (int, error) {
	n, err := r.Response.Read(b)
	if !errors.Is(err, io.EOF) {
		return n, err
	}
	var reply *textproto.Error
	err = r.Response.Close()
	if err != nil && (!errors.As(err, &reply) || reply.Code != ftp.StatusRequestedFileActionOK) {
		// Do not wrap the error, because it may be an io.EOF from the control connection.
		return n, errors.New("the FTP server did not complete the transfer: " + err.Error())
	}
	return n, io.EOF
}

// Close ignores errors, because Read has already reported whether the transfer succeeded, and the server may have
// closed the connection.
func (r ftpBody) Close() error {
	_ = errors.Join(r.Response.Close(), r.server.Quit())
	return nil
}
