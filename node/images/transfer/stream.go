package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"muster/isolate/image/blob"
	"muster/p2p/host"
)

const (
	statusInterval = time.Second      // between status frames while the source has no data to send
	silenceTimeout = 15 * time.Second // for the next frame, unless the stream crosses the uplink
	stallTimeout   = 2 * time.Minute  // for any progress of the source or the receiver
	chunkSize      = 32 << 10
)

// The first byte of each frame in the response to a readRequest.
const (
	dataFrame   = 'd'
	statusFrame = 's' // followed by a status as JSON
)

type readRequest struct {
	Blob   blob.Ref `json:"blob"`
	Offset int64    `json:"offset"`
}

// status is sent at the start of a response, while the source waits for data, and when it fails. If the request has no
// digest, it is also sent before the last data.
type status struct {
	Via    []string `json:"via,omitempty"`    // the nodes from which the source itself is streaming
	Stored int64    `json:"stored"`           // bytes that the source has
	Digest string   `json:"digest,omitempty"` // of a complete blob, if the request has none
	Reset  bool     `json:"reset,omitempty"`
	Error  string   `json:"error,omitempty"`
}

func writeFrame(c net.Conn, frame []byte) error {
	if err := c.SetWriteDeadline(time.Now().Add(stallTimeout)); err != nil {
		return err
	}
	return host.WriteRaw(c, maxFrame, frame)
}

func writeStatus(c net.Conn, s status) error {
	raw, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return writeFrame(c, append([]byte{statusFrame}, raw...))
}

// serveRead sends a blob, and waits for the parts that this node is still downloading.
func (t *Transfers) serveRead(ctx context.Context, c net.Conn, r readRequest) error {
	blobs := t.storeOf(r.Blob)
	sendStatus := func(failure error) error {
		s := status{Via: t.routeOf(r.Blob.Key()).via, Stored: blobs.StoredBytes(r.Blob)}
		if r.Blob.Digest == "" {
			s.Digest = blobs.Digest(r.Blob)
		}
		if failure != nil {
			s.Error, s.Reset = failure.Error(), errors.Is(failure, blob.ErrReset)
		}
		return errors.Join(failure, writeStatus(c, s))
	}
	f, err := blobs.Follow(r.Blob)
	if err != nil {
		return errors.Join(err, sendStatus(errors.New("it does not have the blob")))
	}
	defer f.Close()
	tick := time.NewTicker(statusInterval)
	defer tick.Stop()
	frame := make([]byte, 1+chunkSize)
	frame[0] = dataFrame
	for err = sendStatus(nil); err == nil; {
		n, more, readErr := f.Poll(frame[1:], r.Offset)
		switch {
		case errors.Is(readErr, io.EOF):
			return nil
		case errors.Is(readErr, io.ErrUnexpectedEOF):
			_, err := blobs.Verify(r.Blob) // deletes the truncated file
			return errors.Join(err, sendStatus(readErr))
		case readErr != nil:
			return sendStatus(readErr)
		case n > 0:
			r.Offset += int64(n)
			t.served.Add(int64(n))
			if r.Offset == r.Blob.Size && r.Blob.Digest == "" {
				err = sendStatus(nil)
			}
			err = errors.Join(err, writeFrame(c, frame[:1+n]))
			continue
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-more:
		case <-tick.C:
			err = sendStatus(nil)
		}
	}
	return err
}

// receive continues a download from another node. outside means that the node is at another site.
func (t *Transfers) receive(ctx context.Context, d *blob.Download, peer string, outside bool) error {
	key := d.Ref.Key()
	t.setRoute(key, route{via: []string{peer}, outside: outside})
	c, closeStream, err := t.open(ctx, peer, request{Read: &readRequest{Blob: d.Ref, Offset: d.Offset()}})
	if err != nil {
		return err
	}
	defer closeStream()
	if d.Ref.Digest == "" && !t.cfg.Network.Trusted(peer) { // the role is known only once the node is connected
		return errors.New("the file has no checksum, and the node's role is not trusted")
	}
	frames := &frameReader{conn: c, timeout: silenceTimeout, progressed: time.Now(), onStatus: func(s status) error {
		if s.Digest != "" {
			d.ExpectDigest(s.Digest)
		}
		// Two trackers may have ordered the nodes differently.
		if slices.Contains(s.Via, t.cfg.Self) || len(s.Via) > maxSources {
			return errors.New("it is waiting for this node")
		}
		t.setRoute(key, route{via: append([]string{peer}, s.Via...), outside: outside})
		return nil
	}}
	if !outside {
		return d.Append(ctx, countingReader{frames, &t.fromSite})
	}
	frames.timeout = stallTimeout
	defer t.uplink.use()()
	return d.Append(ctx, t.uplink.throttle(ctx, countingReader{frames, &t.fromOutside}))
}

// frameReader reads the data in the response to a readRequest.
type frameReader struct {
	conn     net.Conn
	timeout  time.Duration // for each frame
	onStatus func(status) error

	pending    []byte
	stored     int64 // from the last status
	progressed time.Time
}

func (r *frameReader) Read(p []byte) (int, error) {
	for len(r.pending) == 0 {
		if err := r.conn.SetReadDeadline(time.Now().Add(r.timeout)); err != nil {
			return 0, err
		}
		frame, err := host.ReadRaw(r.conn, maxFrame)
		switch {
		case err != nil:
			return 0, err
		case len(frame) > 1 && frame[0] == dataFrame:
			r.pending, r.progressed = frame[1:], time.Now()
		case len(frame) > 1 && frame[0] == statusFrame:
			if err := r.handleStatus(frame[1:]); err != nil {
				return 0, err
			}
		default:
			return 0, errors.New("malformed frame")
		}
	}
	n := copy(p, r.pending)
	r.pending = r.pending[n:]
	return n, nil
}

func (r *frameReader) handleStatus(raw []byte) error {
	var s status
	if err := json.Unmarshal(raw, &s); err != nil {
		return fmt.Errorf("malformed status: %w", err)
	}
	switch {
	case s.Reset:
		return blob.ErrReset
	case s.Error != "":
		return fmt.Errorf("%.200q", s.Error)
	case s.Stored > r.stored:
		r.stored, r.progressed = s.Stored, time.Now()
	case time.Since(r.progressed) > stallTimeout:
		return fmt.Errorf("its download has made no progress for %v", stallTimeout)
	}
	return r.onStatus(s)
}
