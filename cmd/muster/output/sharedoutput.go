package output

import (
	"io"
	"os"
	"slices"
	"sync"
)

// SharedOutput keeps apart the lines of several LogWriters. The zero value is ready to use.
type SharedOutput struct {
	mu   sync.Mutex
	open []openLine // at most one for each destination
}

// openLine is a line that has been printed without its end.
type openLine struct {
	owner *LogWriter
	to    io.Writer
}

// Do calls write at the beginning of a line of the destination. No LogWriter prints during the call.
func (o *SharedOutput) Do(to io.Writer, write func() error) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if err := o.breakLine(to); err != nil {
		return err
	}
	return write()
}

// Finish ends the unfinished lines. It must be called when no more output follows.
func (o *SharedOutput) Finish() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.open) > 0 {
		if err := o.breakLine(o.open[0].to); err != nil {
			return err
		}
	}
	return nil
}

// breakLine ends the unfinished line of a destination, if it has one. The caller holds mu.
func (o *SharedOutput) breakLine(to io.Writer) error {
	at := slices.IndexFunc(o.open, func(line openLine) bool { return sameDestination(line.to, to) })
	if at < 0 {
		return nil
	}
	line := o.open[at]
	o.open = slices.Delete(o.open, at, at+1)
	_, err := io.WriteString(line.to, "\n")
	return err
}

// resumeLine reports whether a writer's unfinished line is still the last output of its destination. If so, the caller
// must continue that line. The caller holds mu.
func (o *SharedOutput) resumeLine(l *LogWriter) bool {
	count := len(o.open)
	o.open = slices.DeleteFunc(o.open, func(line openLine) bool { return line.owner == l })
	return len(o.open) < count
}

// sameDestination also recognizes a terminal or pipe that is both standard output and standard error.
func sameDestination(a, b io.Writer) bool {
	first, isFile := a.(*os.File)
	second, bothAreFiles := b.(*os.File)
	if !isFile || !bothAreFiles {
		return a == b
	}
	firstInfo, firstErr := first.Stat()
	secondInfo, secondErr := second.Stat()
	if firstErr != nil || secondErr != nil {
		return true // an unnecessary line break is better than mixed lines
	}
	return os.SameFile(firstInfo, secondInfo)
}
