package link

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/lib/elements"
	"muster/offers/protocol"
)

const (
	// These timeouts only need to catch a stuck peer, because the mesh detects dead peers. They are long because timing
	// out on a busy leader would make the leader repeat its work.
	helloTimeout = 30 * time.Second // for dialing and for the handshake
	writeTimeout = time.Minute      // for writing one chunk

	deadlineRenewal = writeTimeout / 6 // a younger write deadline is kept, because setting one starts a timer

	chunkSize = 16 << 10 // size of a chunk in bytes
	burstSize = 64 << 10 // frames are batched up to this many bytes
	keptSize  = 4 << 10  // size of the read buffer in bytes
	queueSize = 16384    // maximum number of queued messages per link
	maxFrame  = 64 << 20 // maximum size of a frame in bytes
)

// errLarge means that a received frame exceeds the maximum frame size.
var errLarge = errors.New("frame is too large")

// frames reads and writes length-prefixed messages. An empty frame is not delivered.
type frames struct {
	s   Stream
	r   *bufio.Reader
	buf []byte        // body of the most recently read frame
	out *bytes.Buffer // frames that are batched for the next write; nil if there are none

	deflateFrom int       // smaller batches are not compressed
	renewed     time.Time // when the write deadline was set; zero if there is none

	limited  bool         // incoming messages must be within elements.Link; set on the leader
	inflated bytes.Reader // decompressed frames, which are read before the stream
}

func newFrames(s Stream) *frames {
	return &frames{s: s, r: bufio.NewReaderSize(s, keptSize), deflateFrom: minDeflateSize}
}

// writeChunks renews the stream's deadline for each chunk of b. A deadline per frame would not work, because on a slow
// network a large frame can take longer than writeTimeout.
func (f *frames) writeChunks(b []byte) error {
	for chunk := range slices.Chunk(b, chunkSize) {
		if now := time.Now(); now.Sub(f.renewed) > deadlineRenewal {
			if err := f.s.SetWriteDeadline(now.Add(writeTimeout)); err != nil {
				return err
			}
			f.renewed = now
		}
		if _, err := f.s.Write(chunk); err != nil {
			return err
		}
	}
	return nil
}

// read decodes the next frame into m. It returns false for an empty frame.
func (f *frames) read(m proto.Message) (bool, error) {
	if err := f.next(); err != nil || len(f.buf) == 0 {
		return false, err
	}
	if f.limited { // two bytes can decode to a struct of hundreds of bytes
		if err := elements.Link.CheckProtobuf(f.buf, m.ProtoReflect().Descriptor()); err != nil {
			return false, fmt.Errorf("%w: %w", errLarge, err)
		}
	}
	return true, proto.Unmarshal(f.buf, m)
}

// next reads the body of a frame into buf.
func (f *frames) next() error {
	if f.inflated.Len() == 0 {
		if err := f.body(f.r); err != nil || len(f.buf) == 0 || f.buf[0] != deflated {
			return err
		}
		burst, err := inflate(f.buf)
		if err != nil {
			return err
		}
		f.inflated.Reset(burst)
	}
	err := f.body(&f.inflated)
	if f.inflated.Len() == 0 {
		f.inflated.Reset(nil)
	}
	return err
}

// source is a reader from which frames are decoded.
type source interface {
	io.Reader
	io.ByteReader
}

// body reads a length-prefixed frame into buf. The length is untrusted, so buf grows only as data arrives.
func (f *frames) body(from source) error {
	size, err := binary.ReadUvarint(from)
	if err != nil {
		return err
	}
	if size > maxFrame {
		return fmt.Errorf("%w: %d bytes", errLarge, size)
	}
	if cap(f.buf) > burstSize {
		f.buf = nil // release the buffer of a large frame
	}
	f.buf = f.buf[:0]
	for n := int(size); len(f.buf) < n; {
		have := len(f.buf)
		more := min(n-have, max(burstSize, have))
		f.buf = append(f.buf, make([]byte, more)...)
		if _, err := io.ReadFull(from, f.buf[have:]); err != nil {
			return err
		}
	}
	return nil
}

// idleBatches holds *bytes.Buffer values. A link has one only while it writes, because a leader has many links.
var idleBatches = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// appendFrame appends m to b, with its length prefix.
func appendFrame(b []byte, m proto.Message) ([]byte, error) {
	size := proto.Size(m)
	b = binary.AppendUvarint(slices.Grow(b, binary.MaxVarintLen32+size), uint64(size))
	return proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(b, m)
}

// write appends m to the current batch, and writes the batch if flush is set or it has reached burstSize.
func (f *frames) write(m proto.Message, flush bool) error {
	frame, err := appendFrame(f.batch().AvailableBuffer(), m)
	if err != nil {
		return err
	}
	return f.writeFrame(frame, compressible(m), flush)
}

// writeFrame is like write for a result of appendFrame.
func (f *frames) writeFrame(frame []byte, compress, flush bool) error {
	f.batch().Write(frame)
	if !flush && f.out.Len() < burstSize {
		return nil
	}

	defer f.releaseBatch()
	batch := f.out.Bytes()
	if compress && len(batch) >= f.deflateFrom {
		batch = deflate(batch)
	}
	return f.writeChunks(batch)
}

func (f *frames) batch() *bytes.Buffer {
	if f.out == nil {
		f.out = idleBatches.Get().(*bytes.Buffer)
	}
	return f.out
}

func (f *frames) releaseBatch() {
	if f.out.Cap() <= 4*burstSize {
		f.out.Reset()
		idleBatches.Put(f.out)
	}
	f.out = nil
}

// writeHello sends the handshake message to the peer.
func (f *frames) writeHello(term uint64) error {
	return f.write(newHello(term), true)
}

// newHello sets Inflates and Monitored only for 0.7.0, which would otherwise not compress, and expect keepalives.
func newHello(term uint64) *protocol.Hello {
	return &protocol.Hello{Term: &term, Inflates: new(true), Monitored: new(true)}
}

// readHello reads the peer's handshake message.
func (f *frames) readHello() (*protocol.Hello, error) {
	hello := &protocol.Hello{}
	_, err := f.read(hello)
	return hello, err
}

// handshake calls the function exchange with the stream's deadline set to helloTimeout.
func (f *frames) handshake(exchange func() error) error {
	if err := f.s.SetDeadline(time.Now().Add(helloTimeout)); err != nil {
		return err
	}
	if err := exchange(); err != nil {
		return err
	}
	f.renewed = time.Time{}
	return f.s.SetDeadline(time.Time{})
}

// pump passes the items of q to write until q is closed and empty. It sets flush if no further item is queued.
func pump[T any](ctx context.Context, q *queue[T], write func(item T, flush bool) error) error {
	for {
		m, ok, more, err := q.tryPop()
		if err != nil {
			return err
		}
		if !ok {
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-q.wake:
			}
			continue
		}
		if err := write(m, !more); err != nil {
			return fmt.Errorf("write: %w", err)
		}
	}
}

// drain passes incoming messages to r until the stream is closed.
func drain[M proto.Message](f *frames, fresh func() M, r func(M) error) error {
	for {
		m := fresh()
		some, err := f.read(m)
		if err != nil {
			return fmt.Errorf("read: %w", err)
		}
		if !some {
			continue
		}
		if err := r(m); err != nil {
			return err
		}
	}
}

// duplex runs the link's write loop and read loop concurrently until either stops. It waits for both and returns the
// first error.
func duplex[In, Out proto.Message](ctx context.Context, f *frames, out sender[Out], receive func(In) error) error {
	stop := context.AfterFunc(ctx, func() { closeStream(f.s, context.Cause(ctx)) })
	defer stop()
	pumped := make(chan struct{})
	go func() {
		defer close(pumped)
		out.abort(pump(ctx, out.q, func(m Out, flush bool) error { return f.write(m, flush) }))
	}()
	out.abort(drain(f, fresh[In](), receive))
	<-pumped
	out.q.close()
	return context.Cause(ctx)
}

// closeStream closes both directions of s immediately, even if the peer is not reading. If the link was closed
// gracefully, data that has already been written is still delivered.
func closeStream(s Stream, cause error) {
	if r, ok := s.(interface{ Reset() error }); ok && !errors.Is(cause, ErrClosed) {
		_ = r.Reset() // the stream is being discarded anyway
	}
	_ = s.Close()
	_ = s.SetDeadline(time.Unix(1, 0)) // unblocks a write that Close does not interrupt
}

// fresh returns a constructor of empty messages of M's type.
func fresh[M proto.Message]() func() M {
	var zero M
	t := zero.ProtoReflect().Type()
	return func() M { return t.New().Interface().(M) }
}
