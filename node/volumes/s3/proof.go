package s3

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"hash/crc64"
	"io"
	"net/http"
	"path"
	"strings"
)

// The checksums follow "Checking object integrity" in the Amazon S3 User Guide.

// PutAndProve is Put, and also reports whether the server has proven that it holds the content and lets the client read
// it. The lack of a proof does not imply damage. The caller must then download the object, which also reports any error
// that has prevented the proof.
func (b *Bucket) PutAndProve(ctx context.Context, key string, content io.Reader, size int64) (proven bool, _ error) {
	u := b.newUpload(key, content, size)
	if err := u.send(ctx); err != nil {
		return false, err
	}
	return u.checksumMatches(ctx) && u.canReadLastByte(ctx), nil
}

// newCRC returns a CRC-64/NVME hash. Amazon S3 computes that checksum if an upload names no other.
func newCRC() hash.Hash64 {
	const reversedPolynomial = 0x9a6c9329ac4bc9b5
	return crc64.New(crc64.MakeTable(reversedPolynomial))
}

// checksumMatches compares the content with a checksum that the server itself has computed for the stored object.
func (u *upload) checksumMatches(ctx context.Context) bool {
	header := http.Header{"X-Amz-Checksum-Mode": {"ENABLED"}}
	response, err := u.client.Send(ctx, request{Method: http.MethodHead, Key: u.key, Header: header})
	if err != nil {
		return false
	}
	defer response.Body.Close()

	// No request contains the CRC, so the server cannot echo it.
	if crc := response.Header.Get("X-Amz-Checksum-Crc64nvme"); crc != "" {
		return crc == base64.StdEncoding.EncodeToString(u.crc.Sum(nil))
	}
	return isETag(response.Header.Get("ETag"), u.expectedETag()) && u.serverComputesMD5(ctx)
}

// expectedETag returns the ETag that most servers assign. Those that encrypt with a key service assign another.
func (u *upload) expectedETag() string {
	if u.created.ID == "" {
		return fmt.Sprintf("%x", u.partSums)
	}
	return fmt.Sprintf("%x-%d", md5.Sum(u.partSums), len(u.partSums)/md5.Size)
}

func isETag(header, want string) bool { return strings.EqualFold(strings.Trim(header, `"`), want) }

const probeName = ".muster-checksum-probe"

// serverComputesMD5 rules out a server that copies its ETags from Content-MD5, which every upload has. It sends a few
// bytes with a wrong sum. The server must reject them, or respond with their real sum.
func (u *upload) serverComputesMD5(ctx context.Context) bool {
	directory, _ := path.Split(u.key) // the credentials may be limited to it
	probe := request{Method: http.MethodPut, Key: directory + probeName, Header: http.Header{}, Body: []byte("probe")}
	wrong := md5.Sum([]byte("other content"))
	probe.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(wrong[:]))

	header, err := u.callOnce(ctx, probe, nil)
	if err != nil {
		failure, responded := errors.AsType[*Error](err)
		return responded && failure.IsDigestMismatch()
	}

	// The credentials need not allow deletions. The next probe then replaces this one.
	_ = u.Delete(ctx, probe.Key)
	return isETag(header.Get("ETag"), fmt.Sprintf("%x", md5.Sum(probe.Body)))
}

// canReadLastByte checks the object's size, and that a restore would be allowed to read and decrypt it.
func (u *upload) canReadLastByte(ctx context.Context) bool {
	span := fmt.Sprintf("%d-%[1]d", u.size-1)
	header := http.Header{"Range": {"bytes=" + span}}
	response, err := u.client.Send(ctx, request{Method: http.MethodGet, Key: u.key, Header: header})
	if err != nil {
		return false
	}
	defer response.Body.Close()

	_, err = io.CopyN(io.Discard, response.Body, 1)
	return err == nil && response.Header.Get("Content-Range") == fmt.Sprintf("bytes %s/%d", span, u.size)
}
