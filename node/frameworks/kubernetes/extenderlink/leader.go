package extenderlink

import (
	"context"
	"net"
	"net/http"
	"time"

	"muster/node/lib/singleconn"
)

// Port is the port on which a Proxy accepts the leader's connection.
const Port = 10260

// ServerName is the name in the certificate of a Proxy.
const ServerName = "extender-proxy"

// keepalive detects a peer whose machine has failed.
var keepalive = &http.HTTP2Config{SendPingTimeout: 15 * time.Second}

// opaqueConn hides that a connection uses TLS from net/http, because the roles in TLS and HTTP are opposite.
type opaqueConn struct{ net.Conn }

func http2Only() *http.Protocols {
	var p http.Protocols
	p.SetUnencryptedHTTP2(true)
	return &p
}

// Serve handles the requests on a TLS connection to a Proxy, until it fails or ctx is canceled. It closes conn.
func Serve(ctx context.Context, conn net.Conn, extender http.Handler) {
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	closed := make(chan struct{})
	server := http.Server{
		Handler: extender, Protocols: http2Only(), HTTP2: keepalive,
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				close(closed)
			}
		},
	}
	_ = server.Serve(&singleconn.Listener{Conn: opaqueConn{conn}}) // always net.ErrClosed, from the second Accept
	<-closed
}
