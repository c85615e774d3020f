package client

import (
	"io"
	"net"
	"testing"
)

func TestSendProgressCountsAcknowledgedBytes(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	d := newDialer(nil)
	conn, err := d.connectTCP(t.Context(), l.Addr().String(), dialTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	peer, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}

	before := d.sendProgress(conn)
	if _, err := io.WriteString(conn, "data"); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(peer, make([]byte, 4)); err != nil {
		t.Fatal(err)
	}
	peer.Close() // its FIN carries the acknowledgement
	if _, err := io.ReadAll(conn); err != nil {
		t.Fatal(err)
	}
	if got := d.sendProgress(conn) - before; got != 4 {
		t.Errorf("the progress is %d bytes, want 4", got)
	}
}
