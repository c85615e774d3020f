package link

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/protocol"
)

const (
	keepalive    = 2500 * time.Millisecond // an idle side writes an empty frame this often
	silence      = 8 * time.Second         // a side that hears nothing for so long gives up
	helloTimeout = 3 * time.Second         // for dialing and for the first exchange
	writeTimeout = 10 * time.Second        // for one piece of a frame
	pieceSize    = 16 << 10                // bytes of one
	burstSize    = 64 << 10                // bytes of frames that are written together
	keptSize     = 4 << 10                 // bytes of buffer that an idle link keeps, each way
	queueSize    = 16384                   // messages waiting for one link
	maxFrame     = 64 << 20                // bytes
)

// errLarge: a frame is larger than any that this version writes.
var errLarge = errors.New("frame is too large")

// frames reads and writes length-prefixed messages. An empty one is a keepalive
// and reaches nobody.
type frames struct {
	s   Stream
	p   *pieces
	r   *bufio.Reader
	buf []byte // what the frame read last was decoded from
	out []byte // frames that wait to be written together

	peerInflates bool
	inflated     bytes.Reader // frames that came deflated, and are read before the next of the stream
}

func newFrames(s Stream) *frames {
	p := &pieces{Stream: s}
	return &frames{s: s, p: p, r: bufio.NewReaderSize(p, keptSize)}
}

// pieces is a stream of which each piece has its time, and not each frame: a large one may
// take longer, over a slow network, than a peer may be silent.
type pieces struct {
	Stream
	silence time.Duration // that ends reading; 0 during the greeting, which has a time of its own
}

func (p *pieces) Read(b []byte) (int, error) {
	if p.silence > 0 {
		// A stream that the peer has closed may refuse this; what came before is read yet.
		_ = p.SetReadDeadline(time.Now().Add(p.silence))
	}
	return p.Stream.Read(b)
}

func (p *pieces) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		if err = p.SetWriteDeadline(time.Now().Add(writeTimeout)); err == nil {
			var m int
			m, err = p.Stream.Write(b[n:min(len(b), n+pieceSize)])
			n += m
		}
	}
	return n, err
}

// read decodes the next frame into m and says whether it was more than a keepalive.
func (f *frames) read(m proto.Message) (bool, error) {
	if err := f.next(); err != nil || len(f.buf) == 0 {
		return false, err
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

// source is what frames are read from.
type source interface {
	io.Reader
	io.ByteReader
}

// body reads a length, and so many bytes into buf, which grows no faster than they come: the length
// is the peer's word.
func (f *frames) body(from source) error {
	size, err := binary.ReadUvarint(from)
	if err != nil {
		return err
	}
	if size > maxFrame {
		return fmt.Errorf("%w: %d bytes", errLarge, size)
	}
	if cap(f.buf) > burstSize {
		f.buf = nil // of a large frame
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

// write adds m to what waits to be written, and writes all of that if it is a piece, or is to be flushed.
func (f *frames) write(m proto.Message, flush bool) error {
	out := binary.AppendUvarint(f.out, uint64(proto.Size(m)))
	out, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(out, m)
	if err != nil {
		return err
	}
	if f.out = out; !flush && len(out) < burstSize {
		return nil
	}
	if f.out = out[:0]; flush && cap(out) > keptSize {
		f.out = nil
	}
	if f.peerInflates && compressible(m) {
		out = deflate(out)
	}
	_, err = f.p.Write(out)
	return err
}

// greet writes this side's hello.
func (f *frames) greet(term uint64) error {
	return f.write(&protocol.Hello{Term: &term, Inflates: proto.Bool(true)}, true)
}

// hear reads the other side's hello.
func (f *frames) hear() (*protocol.Hello, error) {
	hello := &protocol.Hello{}
	_, err := f.read(hello)
	f.peerInflates = hello.GetInflates()
	return hello, err
}

// greeting runs the first exchange within its time.
func (f *frames) greeting(exchange func() error) error {
	if err := f.s.SetDeadline(time.Now().Add(helloTimeout)); err != nil {
		return err
	}
	if err := exchange(); err != nil {
		return err
	}
	return f.s.SetDeadline(time.Time{})
}

// pump writes what q holds until it is closed and empty, with keepalives between.
func pump[M proto.Message](ctx context.Context, f *frames, q *queue[M], empty M) error {
	idle := time.NewTimer(keepalive)
	defer idle.Stop()
	for {
		m, ok, more, err := q.take()
		if err != nil {
			return err
		}
		if !ok {
			idle.Reset(keepalive)
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-q.wake:
				continue
			case <-idle.C:
				m, more = empty, false
			}
		}
		if err := f.write(m, !more); err != nil {
			return fmt.Errorf("write: %w", err)
		}
	}
}

// drain reads messages into r until the stream ends or is silent for too long.
func drain[M proto.Message](f *frames, fresh func() M, r func(M) error) error {
	f.p.silence = silence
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

// duplex pumps out and drains in until either ends, waits for both, and returns
// why the first one ended.
func duplex[In, Out proto.Message](ctx context.Context, f *frames, out sender[Out], receive func(In) error) error {
	stop := context.AfterFunc(ctx, func() { cut(f.s, context.Cause(ctx)) })
	defer stop()
	pumped := make(chan struct{})
	go func() {
		defer close(pumped)
		out.abort(pump(ctx, f, out.q, fresh[Out]()()))
	}()
	out.abort(drain(f, fresh[In](), receive))
	<-pumped
	out.q.close()
	return context.Cause(ctx)
}

// cut ends both directions of s at once, even if the peer reads nothing. After a
// link that was closed in good order, what was written before still arrives.
func cut(s Stream, cause error) {
	if r, ok := s.(interface{ Reset() error }); ok && !errors.Is(cause, ErrClosed) {
		_ = r.Reset() // the stream is given up, whatever is left of it
	}
	_ = s.Close()
	_ = s.SetDeadline(time.Unix(1, 0)) // wakes a write that Close does not
}

// fresh returns a constructor of empty messages of M's type.
func fresh[M proto.Message]() func() M {
	var zero M
	t := zero.ProtoReflect().Type()
	return func() M { return t.New().Interface().(M) }
}
