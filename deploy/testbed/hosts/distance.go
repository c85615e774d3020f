package hosts

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// WAN simulates a wide-area network between hosts. This process forwards the packets, because not every kernel has
// netem.
type WAN struct {
	delay time.Duration
	loss  float64

	mu    sync.Mutex
	sites map[netip.Addr]*os.File
	apart map[[2]netip.Addr]time.Duration // one-way delay per pair of hosts; overrides delay
	rate  int                             // bytes per second from one host to another; 0 means unlimited
	rates map[netip.Addr]int              // the same for the links of single hosts; overrides rate
	work  sync.WaitGroup

	carried atomic.Int64
}

// buffered is the longest time that a packet is queued on a rate-limited link. Packets that would wait longer are
// dropped.
const buffered = 250 * time.Millisecond

// packet is an IP packet in transit.
type packet struct {
	arrives time.Time
	to      *os.File
	data    []byte
}

// NewWAN returns a network with the given one-way delay and packet loss ratio.
func NewWAN(delay time.Duration, loss float64) *WAN {
	return &WAN{
		delay: delay, loss: loss,
		sites: map[netip.Addr]*os.File{}, apart: map[[2]netip.Addr]time.Duration{}, rates: map[netip.Addr]int{},
	}
}

// SetDelay sets the one-way delay between two hosts.
func (d *WAN) SetDelay(a, b netip.Addr, delay time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.apart[[2]netip.Addr{a, b}], d.apart[[2]netip.Addr{b, a}] = delay, delay
}

// LimitRate limits each direction of each link to rate bytes per second.
func (d *WAN) LimitRate(rate int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.rate = rate
}

// LimitRateOf is like LimitRate for only the links of one host. A rate of 0 removes that host's own limit.
func (d *WAN) LimitRateOf(host netip.Addr, rate int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.rates[host] = rate
}

// BytesTransferred returns the bytes of all IP packets that the network has accepted, in all directions.
func (d *WAN) BytesTransferred() int64 { return d.carried.Load() }

// Connect connects a host to the network and assigns it an IPv4 address.
func (d *WAN) Connect(h *Host, cidr string) error {
	prefix, err := netip.ParsePrefix(cidr)
	if err != nil {
		return err
	}
	var site *os.File
	err = h.Do(func() error {
		if site, err = tunnel("far"); err != nil {
			return err
		}
		return SetLinkUp("far", cidr)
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

// tunnel creates a TUN device in the calling thread's network namespace and returns its file.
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

// send forwards the packets from one host until that host is closed. Each destination has its own queue, which
// preserves the order of packets.
func (d *WAN) send(site *os.File) {
	ways, busy := map[netip.Addr]chan packet{}, map[netip.Addr]time.Time{} // per destination: the queue, and when the link becomes free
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
		from, _ := netip.AddrFromSlice(buffer[sourceOffset : sourceOffset+4]) // four bytes are always valid
		to, _ := netip.AddrFromSlice(buffer[destinationOffset : destinationOffset+4])
		d.mu.Lock()
		other, delay, rate := d.sites[to], d.delay, cmp.Or(d.rates[from], d.rates[to], d.rate)
		if own, set := d.apart[[2]netip.Addr{from, to}]; set {
			delay = own
		}
		d.mu.Unlock()
		queued := max(0, time.Until(busy[to]))
		if other == nil || queued > buffered {
			continue
		}
		d.carried.Add(int64(n))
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
		default: // a full queue drops packets
		}
	}
}

func deliver(way <-chan packet) {
	for p := range way {
		time.Sleep(time.Until(p.arrives))
		_, _ = p.to.Write(p.data) // the destination may have been closed
	}
}

// Close disconnects all hosts.
func (d *WAN) Close() error {
	d.mu.Lock()
	var err error
	for _, site := range d.sites {
		err = errors.Join(err, site.Close())
	}
	d.mu.Unlock()
	d.work.Wait()
	return err
}
