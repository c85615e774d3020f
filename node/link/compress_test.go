package link

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/klauspost/compress/flate"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"
)

// tape is a stream that records the bytes written to it.
type tape struct {
	bytesStream
	written bytes.Buffer
}

func (s *tape) Write(p []byte) (int, error) { return s.written.Write(p) }

// written returns the bytes that are sent for a burst.
func written(t *testing.T, burst []proto.Message) []byte {
	t.Helper()
	s := &tape{}
	f := newFrames(s)
	for i, m := range burst {
		if err := f.write(m, i == len(burst)-1); err != nil {
			t.Fatal(err)
		}
	}
	if f.out != nil {
		t.Errorf("the link keeps a write buffer of %d bytes after the burst, want none", f.out.Cap())
	}
	return s.written.Bytes()
}

func TestBurstsAreCompressed(t *testing.T) {
	many := func(n int, one func(string) proto.Message) (all []proto.Message) {
		for i := range n {
			all = append(all, one(fmt.Sprint("4775aada-ad10-4016-a607-e9031d058d68-S", i)))
		}
		return all
	}
	event := func(id string) proto.Message { return agentEvent(id) }
	for name, c := range map[string]struct {
		burst    []proto.Message
		deflated bool
	}{
		"a view":                   {many(5000, event), true},
		"an agent's history":       {[]proto.Message{upward(strings.Repeat("task ", 200_000))}, true},
		"a few events":             {many(10, event), false},
		"larger than the limit":    {[]proto.Message{upward(strings.Repeat("x", maxDeflateSize))}, false},
		"task launches for agents": {many(5000, func(id string) proto.Message { return downward(id) }), false},
	} {
		t.Run(name, func(t *testing.T) {
			var plain bytes.Buffer
			for _, m := range c.burst {
				if _, err := protodelim.MarshalTo(&plain, m); err != nil {
					t.Fatal(err)
				}
			}
			sent := written(t, c.burst)
			if c.deflated && len(sent) > plain.Len()/5 || !c.deflated && !bytes.Equal(sent, plain.Bytes()) {
				t.Fatalf("sent %d bytes for %d bytes of input, want at most a fifth if compressed and identical "+
					"bytes otherwise", len(sent), plain.Len())
			}
			f := newFrames(bytesStream{bytes.NewReader(sent)})
			for i, want := range c.burst {
				got := want.ProtoReflect().New().Interface()
				if _, err := f.read(got); err != nil || !proto.Equal(got, want) {
					t.Fatalf("received message %d differs from the one that was sent (error %v)", i, err)
				}
			}
			if err := f.next(); !errors.Is(err, io.EOF) {
				t.Errorf("read after the last frame: got %v, want EOF", err)
			}
		})
	}
}

func TestDecompressedSizeIsLimited(t *testing.T) {
	body := bytes.NewBuffer([]byte{deflated})
	if err := flate.StatelessDeflate(body, make([]byte, maxDeflateSize+1), true, nil); err != nil {
		t.Fatal(err)
	}
	frame := append(binary.AppendUvarint(nil, uint64(body.Len())), body.Bytes()...)
	if err := newFrames(bytesStream{bytes.NewReader(frame)}).next(); !errors.Is(err, errLarge) {
		t.Errorf("reading a frame that decompresses beyond the size limit returned %v, want errLarge", err)
	}
}
