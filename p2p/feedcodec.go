package p2p

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/klauspost/compress/flate"

	"muster/p2p/directory"
	"muster/p2p/host"
)

const (
	deflatedFrame = 0        // first byte of a compressed frame; JSON never starts with it
	feedWindow    = 32 << 10 // bytes; the largest dictionary that DEFLATE can use
	feedLevel     = 7        // the lowest compression level that indexes the whole dictionary
)

// feedCompressors holds *flate.Writer values, which are too large to keep one for each follower.
var feedCompressors sync.Pool

// feedCodec writes or reads the frames of one feed. A restarting node announces about ten nearly identical records, and
// each crosses a site's uplink once per follower. A frame is therefore compressed with the preceding compressed frames
// as its dictionary. The feed has no secrets that the sizes could reveal to a member.
type feedCodec struct {
	history []byte // the last feedWindow bytes that were compressed
}

// writeUpdate writes an update as frames of limited size. Large clusters do not compress, because a dictionary for each
// follower would cost too much memory, and their workers receive few records.
func (c *feedCodec) writeUpdate(w io.Writer, u directory.Update) error {
	for len(u.Announcements) > feedChunk {
		chunk := directory.Update{Announcements: u.Announcements[:feedChunk], More: true}
		if err := host.WriteFrame(w, maxFeedFrame, chunk); err != nil {
			return err
		}
		u.Announcements = u.Announcements[feedChunk:]
	}
	frame, err := json.Marshal(u)
	if err == nil && len(u.Announcements) > 0 && u.Size <= directory.SmallCluster {
		frame, err = c.compress(frame)
	}
	if err != nil {
		return fmt.Errorf("encode directory update: %w", err)
	}
	return host.WriteRaw(w, maxFeedFrame, frame)
}

// readUpdate reads one frame, which may be compressed.
func (c *feedCodec) readUpdate(r io.Reader) (u directory.Update, err error) {
	frame, err := host.ReadRaw(r, maxFeedFrame)
	if err == nil && len(frame) > 0 && frame[0] == deflatedFrame {
		frame, err = c.decompress(frame)
	}
	if err == nil {
		err = json.Unmarshal(frame, &u)
	}
	return u, err
}

func (c *feedCodec) compress(plain []byte) (_ []byte, err error) {
	w, ok := feedCompressors.Get().(*flate.Writer)
	if !ok {
		if w, err = flate.NewWriter(nil, feedLevel); err != nil {
			return nil, err
		}
	}
	defer feedCompressors.Put(w)
	frame := bytes.NewBuffer([]byte{deflatedFrame})
	w.ResetDict(frame, c.history)
	_, err = w.Write(plain)
	err = errors.Join(err, w.Close())
	c.appendHistory(plain)
	return frame.Bytes(), err
}

func (c *feedCodec) decompress(frame []byte) ([]byte, error) {
	plain, err := io.ReadAll(io.LimitReader(flate.NewReaderDict(bytes.NewReader(frame[1:]), c.history), maxFeedFrame+1))
	if err != nil {
		return nil, fmt.Errorf("decompress frame: %w", err)
	}
	if len(plain) > maxFeedFrame {
		return nil, fmt.Errorf("frame exceeds the limit of %d bytes after decompression", maxFeedFrame)
	}
	c.appendHistory(plain)
	return plain, nil
}

func (c *feedCodec) appendHistory(plain []byte) {
	plain = plain[max(0, len(plain)-feedWindow):]
	c.history = slices.Concat(c.history[max(0, len(c.history)+len(plain)-feedWindow):], plain)
}
