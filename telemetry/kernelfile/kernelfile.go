package kernelfile

import (
	"io/fs"
	"strings"
	"sync"
	"syscall"
)

// bufferSize is enough for the largest cgroup file, which is memory.stat.
const bufferSize = 8 << 10

var buffers = sync.Pool{New: func() any { return new([bufferSize]byte) }}

// minPartialRead is less than the kernel returns from a read that does not reach the end, which is about a page.
const minPartialRead = 2 << 10

// Read returns the contents of a file. After an error, it returns the part that it has read.
func Read(path string) (string, error) {
	fd, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	for err == syscall.EINTR {
		fd, err = syscall.Open(path, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	}
	if err != nil {
		return "", &fs.PathError{Op: "open", Path: path, Err: err}
	}
	defer syscall.Close(fd)

	buf := buffers.Get().(*[bufferSize]byte)
	defer buffers.Put(buf)
	var text strings.Builder
	for {
		n, err := syscall.Read(fd, buf[:])
		if err == syscall.EINTR {
			continue
		}
		if err != nil {
			return text.String(), &fs.PathError{Op: "read", Path: path, Err: err}
		}
		text.Write(buf[:n])
		if n < minPartialRead {
			return text.String(), nil
		}
	}
}
