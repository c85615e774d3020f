package durable

import (
	"bufio"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
)

// CopySuffix follows the name of a file in the name of its second copy.
const CopySuffix = ".copy"

// Errors of ReadVerified.
var (
	ErrLength   = errors.New("its length has changed")
	ErrChecksum = errors.New("its checksum is wrong")
)

// checksum is the length and the CRC-32 of the bytes that have been written to it.
type checksum struct{ length, crc uint32 }

func (c *checksum) Write(b []byte) (int, error) {
	c.length += uint32(len(b))
	c.crc = crc32.Update(c.crc, crc32.IEEETable, b)
	return len(b), nil
}

func (c checksum) encode() (sum [8]byte) {
	binary.BigEndian.PutUint32(sum[:], c.length)
	binary.BigEndian.PutUint32(sum[4:], c.crc)
	return sum
}

func checksumOf(body []byte) [8]byte {
	return checksum{uint32(len(body)), crc32.ChecksumIEEE(body)}.encode()
}

func writeWithChecksum(body []byte) func(*os.File) error {
	return func(f *os.File) error {
		_, err := f.Write(body)
		setChecksum(f.Name(), checksumOf(body))
		return err
	}
}

// WriteStream is like WriteFile for content that write produces in pieces.
func WriteStream(path string, mode fs.FileMode, write func(io.Writer) error) error {
	return Write(path, mode, func(f *os.File) error {
		var sum checksum
		w := bufio.NewWriterSize(io.MultiWriter(f, &sum), 32<<10)
		if err := write(w); err != nil {
			return err
		}
		err := w.Flush()
		setChecksum(f.Name(), sum.encode())
		return err
	})
}

// ReadVerified reads a file, and compares it with its checksum if it has one. It also returns the content after a
// mismatch. The file must not be replaced concurrently.
func ReadVerified(path string) ([]byte, error) {
	body, err := os.ReadFile(path)
	stored, ok := getChecksum(path)
	switch actual := checksumOf(body); {
	case err != nil || !ok || actual == stored:
		return body, err
	case [4]byte(actual[:]) != [4]byte(stored[:]):
		return body, ErrLength
	}
	return body, ErrChecksum
}

// WriteWithCopy is like WriteFile, but also keeps a second copy if the disk has space for it. The copy is written first
// and shares the sync of the directory, so after a crash it may be incomplete, but not older than the file.
func WriteWithCopy(path string, body []byte, mode fs.FileMode) error {
	return withCopy(WriteFile, path, body, mode)
}

// SwapWithCopy is like WriteWithCopy, but does not sync.
func SwapWithCopy(path string, body []byte, mode fs.FileMode) error {
	return withCopy(swapWithChecksum, path, body, mode)
}

func swapWithChecksum(path string, body []byte, mode fs.FileMode) error {
	return replace(path, mode, writeWithChecksum(body))
}

func withCopy(write func(string, []byte, fs.FileMode) error, path string, body []byte, mode fs.FileMode) error {
	if swapWithChecksum(path+CopySuffix, body, mode) == nil && write(path, body, mode) == nil {
		return nil
	}
	if err := os.RemoveAll(path + CopySuffix); err != nil {
		return err
	}
	return write(path, body, mode)
}

// Adopt gives an existing file with the given content the checksum and the copy that WriteWithCopy would have written.
func Adopt(path string, body []byte, mode fs.FileMode) error {
	if stored, _ := getChecksum(path); stored != checksumOf(body) {
		setChecksum(path, checksumOf(body))
	}
	if copied, err := ReadVerified(path + CopySuffix); err == nil && string(copied) == string(body) {
		return nil
	}
	if err := os.RemoveAll(path + CopySuffix); err != nil { // an outdated copy must not outlast a failed write
		return err
	}
	return swapWithChecksum(path+CopySuffix, body, mode)
}
