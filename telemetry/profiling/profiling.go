package profiling

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"strconv"
	"strings"
)

// DirVariable is the environment variable that names the directory for the profiling sockets. Each process has its own
// socket in that directory.
const DirVariable = "PROFILE_SOCKET_DIR"

func socketPath(dir string, pid int) string { return filepath.Join(dir, strconv.Itoa(pid)) }

// Serve serves profiles of this process until the process exits. It does nothing if DirVariable is not set.
func Serve() error {
	dir := os.Getenv(DirVariable)
	if dir == "" {
		return nil
	}
	l, err := net.Listen("unix", socketPath(dir, os.Getpid()))
	if err != nil {
		return fmt.Errorf("serve profiles: %w", err)
	}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				fmt.Fprintln(os.Stderr, "serve profiles:", err)
				return
			}
			go func() {
				if err := errors.Join(serve(conn), conn.Close()); err != nil {
					fmt.Fprintln(os.Stderr, "serve profile:", err)
				}
			}()
		}
	}()
	return nil
}

// serve handles one profile request. It reads the profile's name, waits until the client has closed its half of the
// connection, and then sends the profile. A CPU profile covers the duration of this wait.
func serve(conn net.Conn) error {
	in := bufio.NewReader(conn)
	line, err := in.ReadString('\n')
	if err != nil {
		return err
	}
	name := strings.TrimSpace(line)
	if name == "allocated" {
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		_, err := fmt.Fprintln(conn, stats.TotalAlloc)
		return err
	}
	if name == "cpu" {
		if err := pprof.StartCPUProfile(conn); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
		_, err := io.Copy(io.Discard, in)
		return err
	}
	profile := pprof.Lookup(name)
	if profile == nil {
		return fmt.Errorf("unknown profile %q", name)
	}
	if _, err := io.Copy(io.Discard, in); err != nil {
		return err
	}
	runtime.GC() // a heap profile shows the state at the last collection
	return profile.WriteTo(conn, 0)
}

// Profile is a handle for a profile that is being recorded in another process.
type Profile struct{ conn *net.UnixConn }

// Start requests a profile from the process whose socket is in dir. The name is either "cpu" or a name that
// pprof.Lookup accepts.
func Start(dir string, pid int, name string) (*Profile, error) {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: socketPath(dir, pid), Net: "unix"})
	if err != nil {
		return nil, err
	}
	if _, err := fmt.Fprintln(conn, name); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return &Profile{conn}, nil
}

// Save finishes the profile and writes it to a file, in the format of `go tool pprof`.
func (p *Profile) Save(file string) error {
	defer p.conn.Close()
	if err := p.conn.CloseWrite(); err != nil {
		return err
	}
	data, err := io.ReadAll(p.conn)
	if err != nil {
		return err
	}
	if len(data) == 0 {
		return fmt.Errorf("%s: the process sent no profile; see its standard error", file)
	}
	return os.WriteFile(file, data, 0o644)
}

// Allocated returns the bytes that a process has allocated on its heap since it started.
func Allocated(dir string, pid int) (bytes uint64, err error) {
	p, err := Start(dir, pid, "allocated")
	if err != nil {
		return 0, err
	}
	defer p.conn.Close()
	_, err = fmt.Fscan(p.conn, &bytes)
	return bytes, err
}
