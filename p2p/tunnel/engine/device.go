package engine

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"github.com/tailscale/wireguard-go/tun"
	"golang.org/x/sys/unix"

	"muster/p2p/tunnel"
)

// AttachDevice opens an existing TUN device. Only one open file can be attached to a device at a time.
func AttachDevice(name string) (*os.File, error) {
	// Check that the device exists first, because TUNSETIFF would create it otherwise.
	if _, err := net.InterfaceByName(name); err != nil {
		return nil, fmt.Errorf("find device %s: %w", name, err)
	}
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, fmt.Errorf("attach to device %s: %w", name, err)
	}
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("open /dev/net/tun: %w", err)
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("attach to device %s: %w", name, err)
	}
	return os.NewFile(uintptr(fd), name), nil
}

// tunDevice adds flow control to the library's TUN device.
type tunDevice struct {
	tun.Device
	memory *memoryControl
	// started is closed once WireGuard is configured, and Read blocks until then. WireGuard starts reading earlier, and
	// would drop the packets that have queued up during a restart.
	started chan struct{}
	start   func()
}

// newTUN wraps an attached TUN device and closes file. It turns off wireguard-go's monitoring of the device, which
// would wake the process every second.
func newTUN(file *os.File, memory *memoryControl) (*tunDevice, error) {
	defer file.Close()
	raw, err := file.SyscallConn()
	if err != nil {
		return nil, err
	}
	var fd int
	var duplicateErr error
	err = raw.Control(func(original uintptr) { fd, duplicateErr = unix.FcntlInt(original, unix.F_DUPFD_CLOEXEC, 0) })
	if err = errors.Join(err, duplicateErr); err != nil {
		return nil, err
	}
	native, _, err := tun.CreateUnmonitoredTUNFromFD(fd)
	if err != nil {
		return nil, err
	}
	d := &tunDevice{Device: native, memory: memory, started: make(chan struct{})}
	d.start = sync.OnceFunc(func() { close(d.started) })
	memory.onRelease(func() { _ = native.File().SetReadDeadline(time.Unix(1, 0)) }) // fails only after Close
	return d, nil
}

func (d *tunDevice) MTU() (int, error) { return tunnel.MTU, nil }

func (d *tunDevice) Close() error {
	defer d.start()
	return d.Device.Close()
}

func (d *tunDevice) Read(bufs [][]byte, sizes []int, offset int) (int, error) {
	<-d.started
	d.memory.outbound.wait()
	n, err := d.Device.Read(bufs, sizes, offset)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		discardPages(bufs)
		return 0, d.File().SetReadDeadline(time.Time{})
	}
	// Return only errors from the device file, because any returned error stops the tunnel. Other errors are caused by
	// a single malformed packet.
	if _, failed := errors.AsType[*os.PathError](err); failed || errors.Is(err, os.ErrClosed) {
		return n, err
	}
	return n, nil
}
