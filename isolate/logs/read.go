package logs

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// Chunk describes the data that Read returned.
type Chunk struct {
	Offset int64 // position of the first byte read
	N      int   // number of bytes read
	End    int64 // position of the end of the output
}

// Read fills buf with a task's output, starting at position. The data comes from the named file in dir or from its
// rotated files. If the requested data has been deleted, Read skips ahead, and Chunk.Offset tells where it started. If
// another program has truncated the file to less than position, Read starts at the beginning of the file. Read takes no
// lock; instead it retries if the file was rotated during the read.
func Read(dir *os.File, name string, position int64, buf []byte) (Chunk, error) {
	live, err := open(dir, name, unix.O_RDONLY)
	if err != nil {
		return Chunk{}, err
	}
	if live == nil {
		return Chunk{}, &os.PathError{Op: "open", Path: name, Err: os.ErrNotExist}
	}
	defer live.Close()
	for range 100 {
		c, err := read(dir, live, name, max(position, 0), buf)
		if err != errRotated {
			return c, err
		}
	}
	return Chunk{}, errRotated
}

// errRotated means that the file was rotated during a read, so the data may come from the wrong position.
var errRotated = errors.New("the output is being rotated")

func read(dir, live *os.File, name string, position int64, buf []byte) (Chunk, error) {
	before, err := findLiveStart(dir, live, name)
	if err != nil {
		return Chunk{}, err
	}
	info, err := live.Stat()
	if err != nil {
		return Chunk{}, err
	}
	c := Chunk{Offset: position, End: before.position + info.Size() - before.offset}
	if position < before.position {
		return c.fromParts(dir, name, before.position, buf)
	}
	if position > c.End {
		c.Offset = before.position
	}
	if c.N, err = live.ReadAt(buf, before.offset+c.Offset-before.position); err != nil && err != io.EOF {
		return Chunk{}, err
	}
	after, err := findLiveStart(dir, live, name)
	if err == nil && after != before {
		err = errRotated
	}
	c.End = max(c.End, c.Offset+int64(c.N)) // the file may have grown since Stat
	return c, err
}

// liveStart locates the first byte that is still in the output file, both as a position in the whole output and as an
// offset in the file.
type liveStart struct{ position, offset int64 }

func findLiveStart(dir, live *os.File, name string) (liveStart, error) {
	waiting, err := openPart(dir, (&rotation{name: name}).pendingName())
	if err != nil {
		return liveStart{}, err
	}
	if waiting != nil {
		defer waiting.Close()
		if waiting.marked {
			return liveStart{waiting.end, waiting.cut}, nil
		}
	}
	p, marked := position(dir, name)
	if !marked {
		return liveStart{}, nil
	}
	offset, err := leadingHole(live)
	return liveStart{p, offset}, err
}

// position returns the position of the first byte that has not been rotated. marked is false if no rotated file records
// its position.
func position(dir *os.File, name string) (position int64, marked bool) {
	for _, keep := range []int{1, 0} {
		p, err := openPart(dir, partName(name, 1, keep))
		if err != nil || p == nil {
			continue // a task may have replaced the file with anything
		}
		p.Close()
		if p.marked && (!marked || p.end > position) {
			position, marked = p.end, true
		}
	}
	return position, marked
}

// fromParts reads from the rotated file that contains the position c.Offset. If that file has been deleted, it reads
// from the next newer file. end is the position at which the rotated files end.
func (c Chunk) fromParts(dir *os.File, name string, end int64, buf []byte) (Chunk, error) {
	names := []string{(&rotation{name: name}).pendingName()}
	var found *part
	defer func() {
		if found != nil {
			found.Close()
		}
	}()
	missing := 0
	for n := 1; missing < 2 && n <= maxKeep+2; n++ { // allow one gap, which occurs while files are renumbered
		p, err := openPart(dir, names[len(names)-1])
		names = append(names, partName(name, n, 1))
		if err != nil {
			return Chunk{}, err
		}
		if p == nil {
			if n > 1 {
				missing++
			}
			continue
		}
		missing = 0
		if !p.marked || p.size == 0 || p.end <= c.Offset || found != nil && p.start() > found.start() {
			p.Close()
			continue
		}
		if found != nil {
			found.Close()
		}
		found = p
	}
	if found == nil {
		c.Offset = end
		return c, nil // the data has been deleted
	}
	c.Offset = max(c.Offset, found.start())
	var err error
	if c.N, err = found.ReadAt(buf, c.Offset-found.start()); err == io.EOF {
		err = nil
	}
	return c, err
}
