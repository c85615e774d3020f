package magic

import (
	"bytes"
	"encoding/binary"
)

// HeadSize is the number of bytes that Detect needs.
const HeadSize = 512

// Format is a format of archives or of compressed streams.
type Format int

const (
	Unknown Format = iota
	Tar
	Zip
	Gzip
	Bzip2
	XZ
	Zstd
)

// Detect returns the format of the content that starts with head.
func Detect(head []byte) Format {
	has := func(offset int, signature string) bool {
		return len(head) > offset && bytes.HasPrefix(head[offset:], []byte(signature))
	}

	// Tar comes after the formats that may store a tar header as it is, and before the signature that could be the start
	// of a file name.
	switch {
	case has(0, "\x1f\x8b"):
		return Gzip
	case has(0, "\x28\xb5\x2f\xfd") || isSkippableFrame(head):
		return Zstd
	case has(0, "\xfd7zXZ\x00"):
		return XZ
	case has(0, "PK\x03\x04") || has(0, "PK\x05\x06"):
		return Zip
	case has(257, "ustar"):
		return Tar
	case has(0, "BZh"):
		return Bzip2
	}
	return Unknown
}

// isSkippableFrame reports whether head is a zstd frame without content, such as pzstd writes first (RFC 8878, 3.1.2).
func isSkippableFrame(head []byte) bool {
	return len(head) >= 4 && binary.LittleEndian.Uint32(head)&^0xF == 0x184D2A50
}
