package cluster

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"

	"muster/isolate/network/nft"
)

// clientAddressMark marks packets whose priority field holds a client's address. It avoids the bits that Kubernetes,
// Calico and Tailscale use. The address cannot be the mark itself, because other software routes and filters by marks.
const clientAddressMark = 0x6d

// SetClientAddress makes an unconnected socket appear to the node's own tasks with an IPv4 client's address. Tasks on
// other nodes still see the node's address. The caller needs CAP_NET_ADMIN. The socket must not connect to a virtual
// IP, whose rules may overwrite the priority.
func SetClientAddress(socket syscall.RawConn, client netip.Addr) error {
	priority := int(int32(binary.NativeEndian.Uint32(client.AsSlice())))
	var optionErr error
	err := socket.Control(func(fd uintptr) {
		optionErr = errors.Join(
			unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_PRIORITY, priority),
			unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_MARK, clientAddressMark))
	})
	return errors.Join(err, optionErr)
}

// translateToClient returns the rule that implements SetClientAddress for the tasks behind a device.
func translateToClient(device string) nft.Rule {
	return nft.All(nft.Mark.Is(binary.NativeEndian.AppendUint32(nil, clientAddressMark)...),
		nft.OutputDevice.Named(device), nft.FromThisHost, nft.SNATTo(nft.PacketPriority))
}
