package archive

import (
	"bufio"
	"errors"
	"io"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// The decoder allocates the window that an archive declares, however small the archive is.
const (
	commonWindow = 8 << 20   // enough for Write and for zstd -19
	maxWindow    = 128 << 20 // the default limit of the zstd command
)

// ErrBusy means that an archive cannot be read until another one is finished. It does not indicate damage.
var ErrBusy = errors.New("another archive with a large compression window is being read: try again later")

// largeWindow is held by the one decoder that may exceed commonWindow.
var largeWindow sync.Mutex

type decoder struct {
	*zstd.Decoder
	release func()
}

func (d decoder) Close() {
	d.Decoder.Close()
	d.release()
}

// decompress chooses the window limit for the whole archive from its first frame.
func decompress(in io.Reader) (d decoder, err error) {
	buffered := bufio.NewReader(in)
	head, err := buffered.Peek(zstd.HeaderMaxSize)
	if err != nil && err != io.EOF {
		return d, err
	}
	window := uint64(commonWindow)
	if d.release = func() {}; mayNeedLargeWindow(head) {
		if !largeWindow.TryLock() {
			return d, ErrBusy
		}
		window, d.release = maxWindow, largeWindow.Unlock
	}
	if d.Decoder, err = zstd.NewReader(buffered, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(window)); err != nil {
		d.release()
	}
	return d, err
}

func mayNeedLargeWindow(head []byte) bool {
	var h zstd.Header
	return h.Decode(head) == nil && // the decoder reports an invalid header
		(h.Skippable || h.WindowSize > commonWindow || h.SingleSegment && h.FrameContentSize > commonWindow)
}
