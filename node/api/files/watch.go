package files

import (
	"encoding/binary"
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// eventPause follows each batch of events. Meanwhile the kernel merges a file's events, so that a task that writes
// constantly wakes its readers only this often.
const eventPause = 20 * time.Millisecond

// WatchOutput calls changed, which must not block, after writes to an output file.
func (f *Files) WatchOutput(name string, changed func()) (stop func(), err error) {
	err = f.withOutput(name, func(dir *os.File, file string) (err error) {
		stop, err = f.watcher.add(fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), file), changed)
		return err
	})
	return stop, err
}

// watcher shares one inotify instance among all readers, because the kernel allows a user only 128 of them. It has none
// while nothing is watched. The zero value is ready to use.
type watcher struct {
	mu        sync.Mutex
	fd        int
	events    *os.File                 // owns fd; nil while there are no callbacks
	callbacks map[int]map[*func()]bool // by watch descriptor
}

func (w *watcher) add(path string, changed func()) (stop func(), err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.events == nil {
		w.fd, err = unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
		if err != nil {
			return nil, err
		}
		w.events = os.NewFile(uintptr(w.fd), "inotify")
		w.callbacks = map[int]map[*func()]bool{}
		go w.dispatchEvents(w.events)
	}

	watch, err := unix.InotifyAddWatch(w.fd, path, unix.IN_MODIFY|unix.IN_DONT_FOLLOW)
	if err != nil {
		w.closeIfUnused()
		return nil, err
	}
	if w.callbacks[watch] == nil {
		w.callbacks[watch] = map[*func()]bool{}
	}
	w.callbacks[watch][&changed] = true
	return sync.OnceFunc(func() { w.remove(watch, &changed) }), nil
}

func (w *watcher) remove(watch int, changed *func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.callbacks[watch], changed)
	if len(w.callbacks[watch]) == 0 {
		delete(w.callbacks, watch)
		_, _ = unix.InotifyRmWatch(w.fd, uint32(watch)) // the watch of a deleted file is already gone
		w.closeIfUnused()
	}
}

// closeIfUnused requires the lock.
func (w *watcher) closeIfUnused() {
	if len(w.callbacks) == 0 {
		go w.events.Close() // the kernel takes milliseconds to release an instance
		w.events = nil
	}
}

// dispatchEvents returns when events is closed.
func (w *watcher) dispatchEvents(events *os.File) {
	buf := make([]byte, 1024*unix.SizeofInotifyEvent)
	for {
		n, err := events.Read(buf)
		if err != nil {
			return
		}
		// An event starts with its watch descriptor, and ends with the length of the name that follows it.
		for rest := buf[:n]; len(rest) >= unix.SizeofInotifyEvent; {
			w.notify(int(int32(binary.NativeEndian.Uint32(rest))))
			rest = rest[unix.SizeofInotifyEvent+binary.NativeEndian.Uint32(rest[unix.SizeofInotifyEvent-4:]):]
		}
		if n < len(buf) {
			time.Sleep(eventPause)
		}
	}
}

// notify runs the callbacks of a watch descriptor. -1 means that events have been lost, and runs all.
func (w *watcher) notify(watch int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for changed := range w.callbacks[watch] {
		(*changed)()
	}
	if watch >= 0 {
		return
	}
	for _, all := range w.callbacks {
		for changed := range all {
			(*changed)()
		}
	}
}
