package hosts

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Distance lies between machines of far sites. It is made of this process, which carries
// what they send to each other, for not every kernel has a network that delays (netem).
type Distance struct {
	delay time.Duration
	loss  float64

	mu    sync.Mutex
	sites map[netip.Addr]*os.File
	apart map[[2]netip.Addr]time.Duration // what packets take between two, if it is not delay
	rate  int                             // bytes a second from one machine to another; 0: any
	work  sync.WaitGroup
}

// buffered is how long packets wait for a thin line at most; those that would wait longer are lost.
const buffered = 250 * time.Millisecond

// packet is on its way until it arrives.
type packet struct {
	arrives time.Time
	to      *os.File
	data    []byte
}

// NewDistance has each packet take so long one way, and a share of them get lost.
func NewDistance(delay time.Duration, loss float64) *Distance {
	return &Distance{delay: delay, loss: loss, sites: map[netip.Addr]*os.File{}, apart: map[[2]netip.Addr]time.Duration{}}
}

// Apart has packets between two machines take so long one way, from now on.
func (d *Distance) Apart(a, b netip.Addr, delay time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.apart[[2]netip.Addr{a, b}], d.apart[[2]netip.Addr{b, a}] = delay, delay
}

// Thin has each way between two machines carry so many bytes a second, from now on.
func (d *Distance) Thin(rate int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.rate = rate
}

// Plug connects a machine, which has this IPv4 address then, with all others.
func (d *Distance) Plug(h *Host, cidr string) error {
	prefix, err := netip.ParsePrefix(cidr)
	if err != nil {
		return err
	}
	var site *os.File
	err = h.Do(func() error {
		if site, err = tunnel("far"); err != nil {
			return err
		}
		return Up("far", cidr)
	})
	if err != nil {
		if site != nil {
			site.Close()
		}
		return fmt.Errorf("plug %s: %w", h.Name, err)
	}
	d.mu.Lock()
	d.sites[prefix.Addr()] = site
	d.mu.Unlock()
	d.work.Go(func() { d.send(site) })
	return nil
}

// tunnel makes a device in the calling thread's namespace: its file has what is sent there.
func tunnel(name string) (*os.File, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("tunnel: %w", err)
	}
	request, err := unix.NewIfreq(name)
	if err == nil {
		request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	}
	if err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("tunnel: %w", err)
	}
	return os.NewFile(uintptr(fd), name), nil
}

// send puts on its way what a site sends to others, until the site is closed. Each has a way of its own:
// on one, packets arrive in order.
func (d *Distance) send(site *os.File) {
	ways, busy := map[netip.Addr]chan packet{}, map[netip.Addr]time.Time{} // until when
	defer func() {
		for _, way := range ways {
			close(way)
		}
	}()
	buffer := make([]byte, 64<<10)
	for {
		n, err := site.Read(buffer)
		if err != nil {
			return
		}
		if n < 20 || buffer[0]>>4 != 4 || rand.Float64() < d.loss {
			continue
		}
		from, _ := netip.AddrFromSlice(buffer[sourceOffset : sourceOffset+4]) // it has four bytes
		to, _ := netip.AddrFromSlice(buffer[destinationOffset : destinationOffset+4])
		d.mu.Lock()
		other, delay, rate := d.sites[to], d.delay, d.rate
		if own, set := d.apart[[2]netip.Addr{from, to}]; set {
			delay = own
		}
		d.mu.Unlock()
		queued := max(0, time.Until(busy[to]))
		if other == nil || queued > buffered {
			continue
		}
		if rate > 0 {
			queued += time.Duration(n) * time.Second / time.Duration(rate)
			busy[to] = time.Now().Add(queued)
		}
		way := ways[to]
		if way == nil {
			way = make(chan packet, 4096)
			ways[to] = way
			d.work.Go(func() { deliver(way) })
		}
		select {
		case way <- packet{time.Now().Add(queued + delay), other, append([]byte(nil), buffer[:n]...)}:
		default: // a line that is full loses packets, too
		}
	}
}

func deliver(way <-chan packet) {
	for p := range way {
		time.Sleep(time.Until(p.arrives))
		_, _ = p.to.Write(p.data) // a site that has gone hears nothing
	}
}

// Close cuts all machines off.
func (d *Distance) Close() error {
	d.mu.Lock()
	var err error
	for _, site := range d.sites {
		err = errors.Join(err, site.Close())
	}
	d.mu.Unlock()
	d.work.Wait()
	return err
}
