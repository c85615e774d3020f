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

	"muster/isolate/lib/backoff"
	"muster/node/network/companion"
)

// Unix sockets in the directory of the cluster network.
const (
	controlSocket = "dns.sock"         // muster-net listens here for control messages from the daemon
	recordsSocket = "dns-records.sock" // the daemon listens here for lookups from muster-net, one per connection
)

const (
	controlTimeout = 10 * time.Second // timeout for sending a control message and for receiving its response
	maxSockets     = 253              // the kernel's limit on the descriptors in one message
	maxMessageSize = 32 << 10
)

// message is a control message between the daemon and muster-net. The two processes may run different releases.
//
// On a new connection, muster-net first sends the sockets that it is serving. Each message from the daemon then
// replaces muster-net's sockets and settings. muster-net confirms the change with a message that has no sockets. It
// also sends such a message whenever UpstreamFailing changes.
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

// serveUnix listens on a Unix socket in dir and calls serve in a new goroutine for each connection. When ctx is done,
// it closes the connections and waits for the goroutines.
func serveUnix(ctx context.Context, network, dir, name string, serve func(*net.UnixConn)) error {
	listener, err := companion.ListenUnix(network, dir, name)
	if err != nil {
		return err
	}
	var all sync.WaitGroup
	defer all.Wait()
	context.AfterFunc(ctx, func() { _ = listener.Close() }) // unblocks Accept; the error is irrelevant
	for {
		conn, err := listener.AcceptUnix()
		if err != nil {
			// Accept fails if the listener is closed or if the process is temporarily out of descriptors or memory.
			// Retry unless the server is stopping.
			if !backoff.Sleep(ctx, minRetry) {
				return nil
			}
			continue
		}
		all.Go(func() {
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // unblocks serve; the error is irrelevant
			serve(conn)
		})
	}
}
