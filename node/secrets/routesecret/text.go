package routesecret

import (
	"fmt"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// normalize returns the text of a file with line feeds as line endings. It also removes the byte order marks of files
// that were concatenated.
func normalize(file []byte, maxBytes int) (string, error) {
	if len(file) > maxBytes {
		return "", fmt.Errorf("it is larger than %d KiB", maxBytes>>10)
	}
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), file) // cannot fail: bad UTF-16 becomes U+FFFD
	return strings.NewReplacer("\ufeff", "", "\r\n", "\n", "\r", "\n").Replace(string(text)), nil
}
