package logs

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// markXattr is the extended attribute that records which part of the output a rotated file holds; see mark. The
// attribute is set before the file is renamed to its final name.
const markXattr = "user.muster.output"

// mark records which part of the output a rotated file holds. A position is an offset in the whole output, counting all
// bytes that were ever written.
type mark struct {
	cut int64 // offset in the live output file up to which data was copied
	end int64 // position of the first byte after this rotated file
}

// set stores the mark in an extended attribute of the file. It fails with unix.ENOTSUP if the file system has no
// extended attributes.
func (m mark) set(f *os.File) error {
	return unix.Fsetxattr(int(f.Fd()), markXattr, fmt.Appendf(nil, "%d %d", m.cut, m.end), 0)
}

// markOf reads the position mark of a rotated file. ok is false if the mark is missing or malformed. The mark is
// untrusted, because a task can forge it.
func markOf(f *os.File) (m mark, ok bool) {
	b := make([]byte, 64)
	n, err := unix.Fgetxattr(int(f.Fd()), markXattr, b)
	if err != nil {
		return mark{}, false
	}
	if _, err := fmt.Sscanf(string(b[:n]), "%d %d", &m.cut, &m.end); err != nil || m.cut < 0 || m.end < 0 {
		return mark{}, false
	}
	return m, true
}

// part is a rotated file. It holds data that was moved from the start of an output file.
type part struct {
	*os.File
	mark
	marked bool
	size   int64
}

// openPart opens a rotated file. It returns nil if the file does not exist.
func openPart(dir *os.File, name string) (*part, error) {
	f, err := open(dir, name, unix.O_RDONLY)
	if f == nil || err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, err
	}
	p := &part{File: f, size: info.Size()}
	p.mark, p.marked = markOf(f)
	return p, nil
}

// start returns the position of the part's first byte.
func (p *part) start() int64 { return max(p.end-p.size, 0) }
