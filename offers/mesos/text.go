package mesos

import (
	"bytes"
	"encoding/binary"
	"unicode/utf16"
)

// Text converts the contents of a text file to UTF-8 without a byte order mark. The conversion is needed because some
// editors add a byte order mark, and PowerShell writes redirected output as UTF-16.
func Text(file []byte) []byte {
	if text, marked := bytes.CutPrefix(file, []byte("\uFEFF")); marked {
		return text
	}
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(file, []byte{0xFF, 0xFE}):
		order = binary.LittleEndian
	case bytes.HasPrefix(file, []byte{0xFE, 0xFF}):
		order = binary.BigEndian
	default:
		return file
	}
	units := make([]uint16, 0, len(file)/2)
	for at := 2; at+1 < len(file); at += 2 {
		units = append(units, order.Uint16(file[at:]))
	}
	return []byte(string(utf16.Decode(units)))
}
