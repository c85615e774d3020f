package ports

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"muster/isolate/runc/state"
)

// errNoSocket means that the socket no longer exists or was closed by its process.
var errNoSocket = errors.New("the socket no longer exists")

// CheckOwnerSupport checks that Owner works with this kernel and this process's privileges, and returns an error if it
// does not.
func CheckOwnerSupport() error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer l.Close()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = Owner(c.LocalAddr().(*net.TCPAddr).AddrPort(), c.RemoteAddr().(*net.TCPAddr).AddrPort())
	return err
}

// Owner returns the cgroup that created the TCP socket connected from client to server in this process's network
// namespace. The result is a path in the unified hierarchy. It needs one netlink request, regardless of the number of
// containers.
func Owner(client, server netip.AddrPort) (string, error) {
	var cgroup string
	var err error
	done := make(chan struct{})
	go func() { // use a new goroutine, so that the long-lived caller does not keep a 64 KB stack
		defer close(done)
		cgroup, err = owner(client, server)
	}()
	<-done
	if err != nil {
		return "", fmt.Errorf("socket from %s to %s: %w", client, server, err)
	}
	return cgroup, nil
}

func owner(client, server netip.AddrPort) (string, error) {
	message, err := findSocket(client, server)
	if err != nil {
		return "", err
	}
	id, _, err := parseDiagMessage(message)
	if err != nil {
		return "", err
	}
	return cgroupPath(id)
}

// User returns the ID of the user who created the TCP socket connected from client to server in this process's network
// namespace. Unlike Owner, it needs no privileges.
func User(client, server netip.AddrPort) (uid int, err error) {
	message, err := findSocket(client, server)
	if err != nil {
		return 0, fmt.Errorf("socket from %s to %s: %w", client, server, err)
	}
	// The kernel can report root as the user of a socket that its process has closed. Such a socket has no inode.
	if binary.NativeEndian.Uint32(message[inodeOffset:]) == 0 {
		return 0, fmt.Errorf("socket from %s to %s: %w", client, server, errNoSocket)
	}
	return int(binary.NativeEndian.Uint32(message[uidOffset:])), nil
}

// Offsets of fields in a struct inet_diag_msg.
const uidOffset, inodeOffset = 64, 68

// findSocket returns the inet_diag_msg of the TCP socket connected from client to server.
func findSocket(client, server netip.AddrPort) ([]byte, error) {
	var body request
	from, to := client.Addr().Unmap().AsSlice(), server.Addr().Unmap().AsSlice()
	body[0], body[1] = unix.AF_INET, unix.IPPROTO_TCP
	if len(from) == 16 {
		body[0] = unix.AF_INET6
	}
	binary.NativeEndian.PutUint32(body[4:], ^uint32(0)) // match any state
	binary.BigEndian.PutUint16(body[8:], client.Port())
	binary.BigEndian.PutUint16(body[10:], server.Port())
	copy(body[12:28], from)
	copy(body[28:44], to)
	binary.NativeEndian.PutUint64(body[48:], ^uint64(0)) // match any cookie
	r := nl.NewNetlinkRequest(sockDiagByFamily, 0)
	r.AddData(&body)
	messages, err := r.Execute(unix.NETLINK_SOCK_DIAG, 0)
	if errors.Is(err, unix.ENOENT) || (err == nil && len(messages) == 0) {
		return nil, errNoSocket
	}
	if err != nil {
		return nil, err
	}
	message := messages[0]
	if len(message) < responseSize {
		return nil, errShort
	}
	// The requested socket is gone, and the kernel returned a different socket.
	if binary.BigEndian.Uint16(message[4:]) != client.Port() || message[1] == netlink.TCP_LISTEN {
		return nil, errNoSocket
	}
	return message, nil
}

// fileKernfs is FILEID_KERNFS of Linux's linux/exportfs.h.
const fileKernfs = 0xfe

// cgroupPath returns the path of the cgroup with the given ID. IDs are never reused.
func cgroupPath(id uint64) (string, error) {
	roots, err := state.Hierarchies()
	if err != nil {
		return "", err
	}
	root, err := unix.Open(roots[""], unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return "", &os.PathError{Op: "open the unified hierarchy", Path: roots[""], Err: err}
	}
	defer unix.Close(root)
	handle := unix.NewFileHandle(fileKernfs, binary.NativeEndian.AppendUint64(nil, id))
	fd, err := unix.OpenByHandleAt(root, handle, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC)
	if err != nil {
		return "", fmt.Errorf("find cgroup %d: %w", id, err)
	}
	defer unix.Close(fd)
	name, err := os.Readlink("/proc/self/fd/" + strconv.Itoa(fd))
	if err != nil {
		return "", err
	}
	return "/" + strings.Trim(strings.TrimPrefix(name, roots[""]), "/"), nil
}
