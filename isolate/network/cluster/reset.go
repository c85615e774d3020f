package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"muster/isolate/network/conntrack"
	"muster/isolate/network/netns"
)

// connection identifies a TCP connection as its client sees it.
type connection struct{ local, remote netip.AddrPort }

// ResetConnections aborts the matching TCP connections of clients on the host and in the given network namespaces. Other
// clients of a virtual IP, and all on a kernel that cannot abort sockets, get a reset when they send their next packet.
func (*Network) ResetConnections(namespaces []string, match func(Flow) bool) error {
	matched := map[connection]bool{}
	err := conntrack.Each(unix.IPPROTO_TCP, func(f conntrack.Flow) {
		if match(flowOf(f)) {
			matched[connection{f.Client, f.Destination}] = true
		}
	})
	if len(matched) == 0 {
		return err
	}
	abort := func() error { return abortSockets(matched) }
	errs := []error{err, abort()}
	for _, path := range namespaces {
		if err := netns.Do(path, abort); err != nil && netns.Mounted(path) { // the container may have exited
			errs = append(errs, err)
		}
	}
	// Delete the flows last, because the sockets' resets need their translations to reach a server that still runs.
	return errors.Join(append(errs, conntrack.Delete(unix.IPPROTO_TCP, func(f conntrack.Flow) bool {
		return matched[connection{f.Client, f.Destination}]
	}))...)
}

// abortSockets aborts connections in the calling thread's network namespace.
func abortSockets(connections map[connection]bool) error {
	endpointOf := func(ip net.IP, port uint16) netip.AddrPort {
		address, _ := netip.AddrFromSlice(ip)
		return netip.AddrPortFrom(address.Unmap(), port)
	}
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} { // Java uses IPv6 sockets for IPv4 too
		sockets, err := netlink.SocketDiagTCP(family)
		if err != nil {
			return fmt.Errorf("list sockets: %w", err)
		}
		for _, s := range sockets {
			c := connection{endpointOf(s.ID.Source, s.ID.SourcePort), endpointOf(s.ID.Destination, s.ID.DestinationPort)}
			if !connections[c] {
				continue
			}
			switch err := abortSocket(c, s.ID); {
			case err == nil, errors.Is(err, unix.ENOENT), errors.Is(err, unix.ESTALE): // closed in the meantime
			case errors.Is(err, unix.EOPNOTSUPP): // see ResetConnections; older kernels also return it for TIME_WAIT
			default:
				return fmt.Errorf("abort the connection from %s to %s: %w", c.local, c.remote, err)
			}
		}
	}
	return nil
}

// abortSocket is like netlink.SocketDestroy, but passes the socket's cookie. Without it, the kernel would close a
// listener on the same port if the connection no longer exists.
func abortSocket(c connection, id netlink.SocketID) error {
	body := make([]byte, 56) // struct inet_diag_req_v2 in linux/inet_diag.h
	body[0], body[1] = unix.AF_INET, unix.IPPROTO_TCP
	binary.BigEndian.PutUint16(body[8:], c.local.Port())
	binary.BigEndian.PutUint16(body[10:], c.remote.Port())
	copy(body[12:], c.local.Addr().AsSlice())
	copy(body[28:], c.remote.Addr().AsSlice())
	for i, word := range []uint32{id.Interface, id.Cookie[0], id.Cookie[1]} {
		binary.NativeEndian.PutUint32(body[44+4*i:], word)
	}
	request := nl.NewNetlinkRequest(nl.SOCK_DESTROY, unix.NLM_F_ACK)
	request.AddRawData(body)
	_, err := request.Execute(unix.NETLINK_INET_DIAG, 0)
	return err
}
