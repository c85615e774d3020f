package outputs

import (
	"encoding/binary"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// quietFiles is shared by all agents of a process, because the kernel allows a user only 128 inotify instances.
var quietFiles notifier

// notifier detects the first write to quiet files, so that they need not be polled. It has no goroutine: the kernel
// queues the events until the next poll reads them. The zero value is ready to use, and safe for concurrent use.
type notifier struct {
	mu    sync.Mutex
	fd    int
	files map[int32][]*watched // by the watch descriptor of their directory; nil until fd is open
}

// add sets f.quiet until something changes in the file's directory. That also covers a file that is created or
// replaced. If the kernel grants no watch, f.quiet stays false.
func (n *notifier) add(f *watched) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.files == nil {
		fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
		if err != nil {
			return
		}
		n.fd = fd
		n.files = map[int32][]*watched{}
	}

	// After its first event, a watch costs the writer nothing.
	const events = unix.IN_MODIFY | unix.IN_MOVED_TO | unix.IN_MOVE_SELF
	descriptor, err := unix.InotifyAddWatch(n.fd, f.dir, events|unix.IN_ONESHOT|unix.IN_ONLYDIR|unix.IN_DONT_FOLLOW)
	if err != nil {
		return
	}
	f.descriptor = int32(descriptor)
	f.quiet.Store(true)
	n.files[f.descriptor] = append(n.files[f.descriptor], f)
}

// remove releases the watch of a file, if it has one.
func (n *notifier) remove(f *watched) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !f.quiet.Swap(false) {
		return
	}
	others := slices.DeleteFunc(n.files[f.descriptor], func(other *watched) bool { return other == f })
	if len(others) > 0 {
		n.files[f.descriptor] = others
		return
	}
	delete(n.files, f.descriptor)
	_, _ = unix.InotifyRmWatch(n.fd, uint32(f.descriptor)) // the watch is already gone if an event is queued
}

// readEvents clears the field quiet of the files that may have changed.
func (n *notifier) readEvents() {
	n.mu.Lock()
	defer n.mu.Unlock()
	var buf [1024]byte // an event with the longest name takes 272 bytes
	for len(n.files) > 0 {
		size, err := unix.Read(n.fd, buf[:])
		if err != nil {
			return
		}
		// An event starts with its watch descriptor, and ends with the length of the name that follows it.
		for rest := buf[:size]; len(rest) >= unix.SizeofInotifyEvent; {
			n.wake(int32(binary.NativeEndian.Uint32(rest)))
			rest = rest[unix.SizeofInotifyEvent+binary.NativeEndian.Uint32(rest[unix.SizeofInotifyEvent-4:]):]
		}
	}
}

// wake handles an event. The descriptor -1 means that events have been lost.
func (n *notifier) wake(descriptor int32) {
	if descriptor == -1 {
		for descriptor := range n.files {
			n.wake(descriptor)
		}
		return
	}
	for _, f := range n.files[descriptor] {
		f.quiet.Store(false)
		f.watch.woken.Store(true)
	}
	delete(n.files, descriptor)
}
