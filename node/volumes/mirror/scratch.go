package mirror

import (
	"bytes"
	"fmt"
	"io"
	"os"
)

// Scratch provides disk space for indexes and spools.
type Scratch struct {
	Dir        string
	CheckSpace func(bytes int64) error
}

// Limits for the part of a scratchFile that is in memory, in bytes.
const (
	layerMemory     = 128 << 10
	spoolMemory     = 2 << 20
	emergencyMemory = 64 << 20 // if the disk is full or read-only
)

// scratchFile is a sequence of frames that is written once. It stays in memory while it is small, which spares flash
// storage. Its file has no name, so it disappears with the process.
type scratchFile struct {
	Scratch
	memory  int
	file    *os.File
	spilled int64 // bytes in file
	tail    []byte
	diskErr error
}

func (f *scratchFile) Write(p []byte) (int, error) {
	if f.tail = append(f.tail, p...); len(f.tail) > f.memory && f.diskErr == nil {
		f.diskErr = f.spill()
	}
	if len(f.tail) > emergencyMemory {
		return 0, fmt.Errorf("write temporary data: %w", f.diskErr)
	}
	return len(p), nil
}

func (f *scratchFile) spill() (err error) {
	if err := f.CheckSpace(int64(len(f.tail))); err != nil {
		return err
	}
	if f.file == nil {
		if f.file, err = os.CreateTemp(f.Dir, ".scratch-"); err != nil {
			return err
		}
		if err := os.Remove(f.file.Name()); err != nil {
			return err
		}
	}
	if _, err := f.file.Write(f.tail); err != nil {
		return err
	}
	f.spilled, f.tail = f.size(), f.tail[:0]
	return nil
}

func (f *scratchFile) size() int64 { return f.spilled + int64(len(f.tail)) }

func (f *scratchFile) frames() *frameReader {
	return newFrameReader(io.MultiReader(io.NewSectionReader(f.file, 0, f.spilled), bytes.NewReader(f.tail)))
}

func (f *scratchFile) close() {
	if f.file != nil {
		f.file.Close()
	}
}

// create returns a file with the frames that write produces.
func (s Scratch) create(memory int, write func(*frameWriter) error) (*scratchFile, error) {
	f := &scratchFile{Scratch: s, memory: memory}
	w := newFrameWriter(f)
	err := write(w)
	if err == nil {
		err = w.out.Flush()
	}
	if err != nil {
		f.close()
		return nil, err
	}
	return f, nil
}
