package transfer

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
	"time"

	"muster/isolate/image/blob"
)

// VerifyCopy returns an error unless a peer sends the whole content of a blob. It uses no other source, and does not
// store the data.
func (t *Transfers) VerifyCopy(ctx context.Context, peer string, r blob.Ref) error {
	c, closeStream, err := t.open(ctx, peer, request{Read: &readRequest{Blob: r}})
	if err != nil {
		return err
	}
	defer closeStream()
	var data io.Reader = &frameReader{
		conn: c, timeout: stallTimeout, progressed: time.Now(), onStatus: func(status) error { return nil },
	}
	if _, site := t.cfg.Network.Site(); !slices.Contains(site, peer) {
		defer t.uplink.use()()
		data = t.uplink.throttle(ctx, countingReader{data, &t.fromOutside})
	}
	sum := sha256.New()
	if _, err := io.CopyN(sum, data, r.Size); err != nil {
		return err
	}
	if got := fmt.Sprintf("sha256:%x", sum.Sum(nil)); got != r.Digest {
		return blob.CorruptError{Want: r.Digest, Got: got}
	}
	return nil
}
