//go:build classes

package classes

import (
	"bufio"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

const (
	requestPause  = 3 * time.Millisecond
	latencyWindow = time.Second // about 300 requests
)

// connect opens a connection from a host to the server, and prepares it for requests.
func (s server) connect(from *hosts.Host) (*connection, error) {
	var fd int
	err := from.Do(func() (err error) {
		fd, err = unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		return err
	})
	if err != nil {
		return nil, err
	}
	socket := os.NewFile(uintptr(fd), s.name)
	c := &connection{socket, bufio.NewReaderSize(socket, 16<<10)}

	timeout := unix.NsecToTimeval(testbed.Timeout.Nanoseconds() / 10)
	err = errors.Join(
		unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_SNDTIMEO, &timeout),
		unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &timeout))
	if err == nil {
		err = unix.Connect(fd, &unix.SockaddrInet4{Addr: netip.MustParseAddr(nodeAddress).As4(), Port: s.hostPort})
	}
	if err == nil {
		err = s.prepare(c)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("connect to %s: %w", s.name, err), c.Close())
	}
	return c, nil
}

// measureP99 sends requests for one latencyWindow, and returns their 99th percentile latency. A real client has its
// own machine, so the requests come from a real-time thread, which never waits for a task.
func (s server) measureP99(c *connection) (p99 time.Duration, err error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	realTime := unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1, Flags: unix.SCHED_FLAG_RESET_ON_FORK}
	if err := unix.SchedSetAttr(0, &realTime, 0); err != nil {
		return 0, fmt.Errorf("give the client real-time priority: %w", err)
	}
	defer func() { err = errors.Join(err, unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_NORMAL}, 0)) }()

	var latencies []time.Duration
	pause := unix.NsecToTimespec(requestPause.Nanoseconds())
	for start := time.Now(); time.Since(start) < latencyWindow; {
		// Go preempts a goroutine that has not yielded for 10 ms, even in a system call. Yielding here keeps that out
		// of the measured time.
		runtime.Gosched()
		_ = unix.Nanosleep(&pause, nil) // a signal only shortens the pause

		sent := time.Now()
		if err := s.request(c); err != nil {
			return 0, fmt.Errorf("%s: %w", s.name, err)
		}
		latencies = append(latencies, time.Since(sent))
	}
	slices.Sort(latencies)
	return latencies[len(latencies)*99/100], nil
}
