//go:build cgo

package shim

import (
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/runc/state"
)

const (
	readerTimeout      = 10 * time.Second // how long output waits for a stalled reader before disconnecting it
	firstReaderTimeout = 10 * time.Second // how long an exited debug container waits for its first reader
	pipeSize           = 1 << 20          // maximum capacity of a pipe in bytes
	eot                = 4                // Ctrl-D, which ends the input of a terminal
)

// streams serves a container's input and output to attached clients. There is one goroutine for each output source and
// one for each client.
type streams struct {
	debug   bool // output goes only to attached readers, and blocks until they read it
	term    bool
	socket  *net.UnixListener
	sources []source
	pumps   sync.WaitGroup
	first   chan struct{} // closed when the first reader attaches

	mu      sync.Mutex
	stdin   *os.File // nil once it has been closed
	taken   bool     // a client is attached to the input
	readers map[*reader]bool
	begun   bool // the channel "first" has been closed
	ended   bool // all output has been delivered to the readers
}

// source is one output stream of the container.
type source struct {
	file *os.File
	kind byte
	log  *os.File // file that receives a copy; may be nil
}

type reader struct {
	conn *net.UnixConn
	mu   sync.Mutex // serializes frame writes
}

// openStreams creates the container's input and output and starts serving them. It returns the container's ends: stdin,
// stdout and stderr.
func (c *container) openStreams() ([]*os.File, error) {
	s := &streams{
		debug: c.task.Debug, term: c.task.Terminal != nil,
		first: make(chan struct{}), readers: make(map[*reader]bool),
	}
	open := s.pipes
	if s.term {
		open = s.terminal
	}
	theirs, err := open(c.task)
	if err != nil {
		return theirs, err
	}
	for i, path := range []string{c.task.Stdout, c.task.Stderr} {
		if path == "" || i >= len(s.sources) {
			continue
		}
		if s.sources[i].log, err = output(path, c.task); err != nil {
			return theirs, err
		}
	}
	if s.socket, err = c.dir.Listen(); err != nil {
		return theirs, fmt.Errorf("socket for attaching: %w", err)
	}
	go s.accept()
	for _, source := range s.sources {
		s.pumps.Add(1)
		go s.pump(source)
	}
	c.streams = s
	return theirs, nil
}

func (s *streams) pipes(task *state.Task) ([]*os.File, error) {
	var theirs []*os.File
	for i, name := range []string{"stdin", "stdout", "stderr"} {
		var p [2]int
		if err := unix.Pipe2(p[:], unix.O_CLOEXEC); err != nil {
			return theirs, fmt.Errorf("pipe: %w", err)
		}
		own, given := p[0], p[1]
		if i == 0 {
			own, given = given, own
		}
		file := os.NewFile(uintptr(given), name)
		theirs = append(theirs, file)
		ours, err := pollable(own, name)
		if err == nil {
			err = allowReopening(file, task)
		}
		if err != nil {
			return theirs, err
		}
		if i == 0 {
			s.stdin = ours
		} else {
			s.sources = append(s.sources, source{file: ours, kind: byte(state.FrameStdin + i)})
		}
	}
	return theirs, nil
}

// pollable wraps fd in a non-blocking file, so that reads and writes do not occupy a thread.
func pollable(fd int, name string) (*os.File, error) {
	if err := unix.SetNonblock(fd, true); err != nil {
		unix.Close(fd)
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

// terminal allocates a pseudoterminal in the container's own devpts file system, so that the terminal appears in the
// container's /dev.
func (s *streams) terminal(task *state.Task) ([]*os.File, error) {
	root := task.Stage + "/root"
	if task.Debug {
		root = fmt.Sprintf("/proc/%d/root", task.Parent.PID)
	}
	fd, master, err := openMaster(root)
	if err != nil {
		return nil, fmt.Errorf("terminal: %w", err)
	}
	slave := os.NewFile(uintptr(fd), "terminal")
	theirs := []*os.File{slave, slave, slave}
	s.stdin, s.sources = master, []source{{file: master, kind: state.FrameStdout}}
	if err := slave.Chown(int(task.Users)+task.UID, -1); err != nil {
		return theirs, fmt.Errorf("terminal: %w", err)
	}
	if w := *task.Terminal; w != (state.TerminalSize{}) {
		return theirs, resize(master, w)
	}
	return theirs, nil
}

// openMaster opens a new pseudoterminal in the devpts below root, and returns both ends. It checks the file system
// type, because the container may have replaced /dev/pts.
func openMaster(root string) (slave int, master *os.File, err error) {
	dir, err := unix.Open(root, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, nil, err
	}
	defer unix.Close(dir)
	fd, err := unix.Openat2(dir, "dev/pts/ptmx", &unix.OpenHow{
		Flags:   unix.O_RDWR | unix.O_NOCTTY | unix.O_CLOEXEC | unix.O_NONBLOCK,
		Resolve: unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_MAGICLINKS,
	})
	if err != nil {
		return 0, nil, fmt.Errorf("open /dev/pts/ptmx: %w", err)
	}
	var fs unix.Statfs_t
	if err = unix.Fstatfs(fd, &fs); err == nil && fs.Type != unix.DEVPTS_SUPER_MAGIC {
		err = unix.ENOTTY
	}
	if err == nil {
		err = unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0)
	}
	if err == nil {
		slave, err = openPeer(fd)
	}
	if err != nil {
		unix.Close(fd)
		return 0, nil, fmt.Errorf("open a terminal: %w", err)
	}
	return slave, os.NewFile(uintptr(fd), "terminal"), nil
}

func resize(master *os.File, w state.TerminalSize) error {
	conn, err := master.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = conn.Control(func(fd uintptr) {
		failed = unix.IoctlSetWinsize(int(fd), unix.TIOCSWINSZ, &unix.Winsize{Row: w.Rows, Col: w.Columns})
	})
	if err == nil {
		err = failed
	}
	return err
}

// openPeer opens the slave end of a pseudoterminal without using its path.
func openPeer(master int) (int, error) {
	fd, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(master), unix.TIOCGPTPEER, unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC)
	if errno != 0 {
		return 0, errno
	}
	return int(fd), nil
}
