package format

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"strings"
	"testing"

	"muster/isolate/image/blob"
)

func TestVerifyArchiveDetectsTruncationAndDamage(t *testing.T) {
	const manifest = `{"annotations":{"a":"intact"}}`
	refs := []blob.Ref{{Digest: fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(manifest))), Size: int64(len(manifest))}}
	var out bytes.Buffer
	open := func(blob.Ref) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(manifest)), nil }
	if err := WriteArchive(&out, "app:1", refs, open); err != nil {
		t.Fatal(err)
	}
	good := out.String()
	for n, archive := range []string{good, "", good[:1024], strings.Replace(good, "intact", "broken", 1)} {
		if err := VerifyArchive(strings.NewReader(archive)); (err == nil) != (archive == good) {
			t.Errorf("archive %d: got %v", n, err)
		}
	}
}
