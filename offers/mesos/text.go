package mesos

import (
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Text converts the contents of a text file to UTF-8 without a byte order mark. The conversion is needed because some
// editors add a byte order mark, and PowerShell writes redirected output as UTF-16.
func Text(file []byte) []byte {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), file) // cannot fail: bad UTF-16 becomes U+FFFD
	return text
}
