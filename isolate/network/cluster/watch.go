package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

// Watch signals the channel changed whenever the machine's devices, addresses, routes or nftables rules change. It also
// signals once when it starts watching. It never blocks on the channel. After each signal, the caller should call Apply
// to repair any damage. Watch returns when ctx is done.
func (*Network) Watch(ctx context.Context, changed chan<- struct{}) error {
	routes, err := subscribe(unix.NETLINK_ROUTE, unix.RTMGRP_LINK|unix.RTMGRP_IPV4_IFADDR|unix.RTMGRP_IPV4_ROUTE)
	if err != nil {
		return fmt.Errorf("watch routes: %w", err)
	}
	defer routes.Close()
	rules, err := subscribe(unix.NETLINK_NETFILTER, 1<<(unix.NFNLGRP_NFTABLES-1))
	if err != nil {
		return fmt.Errorf("watch nftables: %w", err)
	}
	defer rules.Close()
	notify := func() {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	notify()
	g, ctx := errgroup.WithContext(ctx)
	for _, socket := range []*os.File{routes, rules} {
		context.AfterFunc(ctx, func() { socket.Close() })
		g.Go(func() error {
			// Only the arrival of a message matters, so a one-byte buffer is enough. The kernel discards the rest of
			// the message.
			for buffer := make([]byte, 1); ; notify() {
				_, err := socket.Read(buffer)
				if ctx.Err() != nil {
					return nil
				}
				if err != nil {
					return fmt.Errorf("watch the machine's network: %w", err)
				}
			}
		})
	}
	return g.Wait()
}

// subscribe returns a netlink socket that receives the messages of the given multicast groups.
func subscribe(protocol int, groups uint32) (*os.File, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, protocol)
	if err != nil {
		return nil, err
	}
	// Do not report a buffer overflow as an error. The messages that filled the buffer already signal that something
	// has changed.
	err = unix.SetsockoptInt(fd, unix.SOL_NETLINK, unix.NETLINK_NO_ENOBUFS, 1)
	if err == nil {
		err = unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: groups})
	}
	if err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), "netlink"), nil
}
