package cluster_test

import (
	"encoding/binary"
	"net"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const routerAddress = "192.168.1.1"

// segment is a TCP header without options.
type segment struct {
	From, To                 uint16
	Seq, Ack                 uint32
	Offset, Flags            uint8
	Window, Checksum, Urgent uint16
}

const flagFIN, flagSYN, flagRST, flagACK = 0x01, 0x02, 0x04, 0x10

// rawTCP sends single TCP segments from an address, and sees those that arrive at it.
type rawTCP struct {
	t    testing.TB
	conn net.PacketConn
}

func (p place) rawTCP(address string) rawTCP {
	r := rawTCP{t: p.t}
	p.do(func() (err error) {
		r.conn, err = net.ListenPacket("ip4:tcp", address)
		return err
	})
	p.t.Cleanup(func() { r.conn.Close() })
	must(p.t, r.conn.SetDeadline(time.Now().Add(time.Minute)))
	return r
}

func (r rawTCP) send(to string, s segment) {
	s.Offset = 5 << 4
	header, err := binary.Append(nil, binary.BigEndian, s)
	must(r.t, err)
	sum := uint32(unix.IPPROTO_TCP + len(header))
	for word := range slices.Chunk(slices.Concat(ip(r.conn.LocalAddr().String()).AsSlice(), ip(to).AsSlice(), header), 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
	}
	binary.BigEndian.PutUint16(header[16:], ^uint16(sum%0xffff))
	_, err = r.conn.WriteTo(header, &net.IPAddr{IP: net.ParseIP(to)})
	must(r.t, err)
}

func (r rawTCP) receive() (from string, s segment) {
	packet := make([]byte, 1500)
	_, source, err := r.conn.ReadFrom(packet)
	must(r.t, err)
	_, err = binary.Decode(packet, binary.BigEndian, &s)
	must(r.t, err)
	return source.String(), s
}

// https://github.com/moby/moby/issues/18630
func TestLateResetDoesNotLeakContainerAddress(t *testing.T) {
	n := newNode(t, 1)
	n.apply()
	client, wire := n.subnetContainer("client"), n.router.rawTCP(routerAddress)
	client.rawTCP(n.leases["client"].Address.Addr().String()).send(routerAddress, segment{From: 4000, To: 80, Flags: flagRST})
	client.expectOver("tcp", routerAddress+":80", refused)
	if from, _ := wire.receive(); from != machineAddress {
		t.Errorf("the router received a packet from %s", from)
	}
}

// A peer sends such segments after the machine has rebooted.
func TestHostResetsUnknownConnections(t *testing.T) {
	n := newNode(t, 1)
	n.apply()
	n.container("unrelated")
	wire := n.router.rawTCP(routerAddress)
	for _, flags := range []uint8{flagACK, flagFIN | flagACK, flagSYN | flagACK} {
		port := 4000 + uint16(flags)
		wire.send(machineAddress, segment{From: port, To: 22, Seq: 1, Ack: 1, Flags: flags})
		if _, s := wire.receive(); s.To != port || s.Flags&flagRST == 0 {
			t.Errorf("the response to flags %#x is %+v, want a reset", flags, s)
		}
	}
}

// https://github.com/moby/libnetwork/issues/1090
func TestSegmentOutsideWindowDoesNotResetConnection(t *testing.T) {
	n := newNode(t, 1)
	n.apply()
	n.router.serve(routerAddress + ":80")
	wire := n.router.rawTCP(routerAddress)
	connection := n.container("client").connect("tcp", routerAddress+":80")
	const want = "router to " + machineAddress
	before := connection.exchange(want)
	_, s := wire.receive()
	for s.Flags&flagACK == 0 {
		_, s = wire.receive()
	}
	wire.send(machineAddress, segment{From: s.To, To: s.From, Seq: s.Ack + 1<<30, Ack: s.Seq + 1, Flags: flagACK})
	if after := connection.exchange(want); before != want || after != want {
		t.Errorf("got %q before the segment and %q after it, want %q", before, after, want)
	}
	n.router.expectOver("tcp", machineAddress+":81", refused)
}
