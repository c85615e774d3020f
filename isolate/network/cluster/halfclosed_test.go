package cluster_test

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"muster/isolate/isolatetest"
	"muster/isolate/network/cluster"
)

func TestHalfClosedConnectionKeepsItsTranslation(t *testing.T) {
	a, b := newPair(t)
	isolatetest.SkipUnless(t, cluster.CanSetTimeouts(), "a kernel with CONFIG_NF_CONNTRACK_TIMEOUT")
	var l net.Listener
	b.container("db").do(func() (err error) { l, err = net.Listen("tcp4", ":81"); return err })
	defer l.Close()
	a.spec.VIPs = []cluster.VIP{vip("10.214.0.1", "10.213.2.2:81")}
	a.apply()
	for _, from := range []place{a.container("client"), a.place} {
		var client net.Conn
		from.do(func() (err error) { client, err = net.Dial("tcp4", "10.214.0.1:8000"); return err })
		defer client.Close()
		must(t, client.(*net.TCPConn).CloseWrite())
		server, err := l.Accept()
		must(t, err)
		defer server.Close()
		_, err = io.ReadAll(server)
		must(t, err)
		for _, n := range []*node{a, b} {
			n.awaitLongTimeout(t, uint16(client.LocalAddr().(*net.TCPAddr).Port))
		}
	}
}

// awaitLongTimeout waits until the flow from a port has the timeout of a half-closed connection.
func (n *node) awaitLongTimeout(t *testing.T, port uint16) {
	t.Helper()
	var flows []*netlink.ConntrackFlow
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		n.do(func() (err error) {
			flows, err = netlink.ConntrackTableList(netlink.ConntrackTable, netlink.FAMILY_V4)
			return err
		})
		for _, f := range flows {
			if f.Forward.SrcPort == port && f.TimeOut > 3000 && f.TimeOut <= 3600 {
				return
			}
		}
	}
	t.Errorf("the flow from port %d does not expire in an hour: %v", port, flows)
}
