package files

import (
	"math"
	"path"

	"golang.org/x/sys/unix"

	"muster/isolate/logs"
)

// Tail returns up to size bytes from the end of a task's stdout or stderr. inside is the path of that file in a
// sandbox. Tail rejects links, so the result may be shown to viewers.
func Tail(sandbox, inside string, size int) ([]byte, error) {
	file, _, err := openWithin(sandbox, inside, inside, unix.O_NOFOLLOW)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	dir, _, err := openWithin(sandbox, path.Dir(inside), inside, unix.O_DIRECTORY)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	c, err := logs.Read(dir, path.Base(inside), math.MaxInt64, nil)
	if err != nil {
		return nil, err
	}
	buf, n, position := make([]byte, size), 0, c.End-int64(size)
	for range 2 { // the end of the newest rotated file, and the current file
		if c, err = logs.Read(dir, path.Base(inside), position, buf[n:]); err != nil {
			return nil, err
		}
		n, position = n+c.N, c.Offset+int64(c.N)
	}
	return buf[:n], nil
}
