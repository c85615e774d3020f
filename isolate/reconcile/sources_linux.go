package reconcile

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/fsnotify/fsnotify"
	"golang.org/x/sys/unix"
)

// KernelSources returns the kernel's sources of events. files holds the absolute paths to watch.
func KernelSources(files []string) map[Events]Source {
	const network = unix.RTMGRP_LINK | unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV4_ROUTE | unix.RTMGRP_IPV4_RULE |
		1<<(unix.RTNLGRP_IPV4_NETCONF-1)
	const ipv6 = unix.RTMGRP_IPV6_IFADDR | unix.RTMGRP_IPV6_ROUTE | 1<<(unix.RTNLGRP_IPV6_NETCONF-1)
	return map[Events]Source{
		NetworkIPv6: netlinkSource(unix.NETLINK_ROUTE, ipv6),
		Network:     netlinkSource(unix.NETLINK_ROUTE, network),
		Nftables:    netlinkSource(unix.NETLINK_NETFILTER, 1<<(unix.NFNLGRP_NFTABLES-1)),
		Files:       func(ctx context.Context, notify func()) error { return watchFiles(ctx, files, notify) },
	}
}

func watchFiles(ctx context.Context, files []string, notify func()) error {
	w, err := fsnotify.NewWatcher()
	if err != nil {
		return fmt.Errorf("watch files: %w", err)
	}
	defer w.Close()
	for _, file := range files {
		if err := w.Add(filepath.Dir(file)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("watch %s: %w", file, err)
		}
	}
	for notify(); ; {
		select {
		case e := <-w.Events:
			if e.Has(fsnotify.Create|fsnotify.Remove|fsnotify.Rename) && slices.Contains(files, e.Name) {
				notify()
			}
		case err := <-w.Errors:
			return fmt.Errorf("watch files: %w", err)
		case <-ctx.Done():
			return nil
		}
	}
}

func netlinkSource(protocol int, groups uint32) Source {
	return func(ctx context.Context, notify func()) error {
		socket, err := Subscribe(protocol, groups)
		if err != nil {
			return fmt.Errorf("subscribe to netlink protocol %d: %w", protocol, err)
		}
		defer socket.Close()
		defer context.AfterFunc(ctx, func() { socket.Close() })()
		// Only the arrival of a message matters, so a one-byte buffer is enough. The kernel discards the rest.
		for buffer := make([]byte, 1); err == nil; _, err = socket.Read(buffer) {
			notify()
		}
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
}

// Subscribe returns a netlink socket that receives the messages of the given multicast groups.
func Subscribe(protocol int, groups uint32) (*os.File, error) {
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
