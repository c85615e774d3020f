package nameserver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"muster/node/network/companion"
)

// Unix sockets in the directory of the cluster network.
const (
	controlSocket = "dns.sock"         // muster-net listens; carries messages
	recordsSocket = "dns-records.sock" // the daemon listens; carries one lookup per connection
)

const (
	controlTimeout = 10 * time.Second // timeout for sending a message, and for the response to one
	maxSockets     = 253              // the kernel's limit on the descriptors in one message
	maxMessageSize = 32 << 10
)

// message is the unit of the control protocol, whose two ends may belong to different releases.
//
// muster-net begins each connection with a message that holds its sockets. Each message from the daemon replaces
// muster-net's sockets and settings. muster-net sends a message without sockets once it serves the new ones, and
// whenever UpstreamFailing changes.
type message struct {
	Endpoints       []endpoint `json:"endpoints,omitempty"` // one for each descriptor that is attached
	Settings        settings   `json:"settings,omitzero"`
	UpstreamFailing bool       `json:"upstream_failing,omitempty"`
}

func sendMessage(conn *net.UnixConn, m message, attached sockets) error {
	var fds []int
	for at, fd := range attached {
		m.Endpoints, fds = append(m.Endpoints, at), append(fds, fd)
	}
	var rights []byte
	if len(fds) > 0 {
		rights = unix.UnixRights(fds...)
	}
	body, err := json.Marshal(m)
	if err = errors.Join(err, conn.SetWriteDeadline(time.Now().Add(controlTimeout))); err != nil {
		return err
	}
	_, _, err = conn.WriteMsgUnix(body, rights, nil)
	return err
}

// receiveMessage returns the next message and its sockets, which the caller must close.
func receiveMessage(conn *net.UnixConn) (m message, attached sockets, err error) {
	body, oob := make([]byte, maxMessageSize), make([]byte, unix.CmsgSpace(4*maxSockets))
	n, oobn, _, _, err := conn.ReadMsgUnix(body, oob)
	if err != nil {
		return m, nil, err
	}
	var fds []int
	controls, err := unix.ParseSocketControlMessage(oob[:oobn])
	if len(controls) > 0 {
		fds, err = unix.ParseUnixRights(&controls[0])
	}
	if err = errors.Join(err, json.Unmarshal(body[:n], &m)); err == nil {
		attached = sockets{}
		for i, at := range m.Endpoints[:min(len(m.Endpoints), len(fds))] {
			attached[at] = fds[i]
		}
		if len(attached) == len(fds) && len(attached) == len(m.Endpoints) {
			return m, attached, nil
		}
		err = fmt.Errorf("got %d sockets for the endpoints %v", len(fds), m.Endpoints)
	}
	for _, fd := range fds {
		err = errors.Join(err, unix.Close(fd))
	}
	return m, nil, fmt.Errorf("invalid DNS control message: %w", err)
}

func dialUnix(network, dir, name string) (conn *net.UnixConn, err error) {
	err = companion.WithSocketPath(dir, name, func(path string) (err error) {
		conn, err = net.DialUnix(network, nil, &net.UnixAddr{Name: path})
		return err
	})
	return conn, err
}

// serveUnix calls serve concurrently for each connection to a socket in dir, until ctx is done. It then closes the
// connections and waits for those calls.
func serveUnix(ctx context.Context, network, dir, name string, serve func(*net.UnixConn)) error {
	listener, err := companion.ListenUnix(network, dir, name)
	if err != nil {
		return err
	}
	var all sync.WaitGroup
	defer all.Wait()
	context.AfterFunc(ctx, func() { _ = listener.Close() }) // only interrupts Accept
	for {
		conn, err := listener.AcceptUnix()
		if err != nil {
			// Unless the listener is closed, the process has run out of descriptors or memory, which is temporary.
			if !sleep(ctx, minRetry) {
				return nil
			}
			continue
		}
		all.Go(func() {
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // only interrupts serve
			serve(conn)
		})
	}
}

// sleep waits for d. It returns false if ctx is done first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
