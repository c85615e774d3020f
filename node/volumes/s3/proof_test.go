package s3

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"time"

	"muster/isolate/lib/s3client"
	"muster/node/volumes/s3/s3test"
)

// The standard test vector of CRC-64/NVME, whose check value is 0xae8b14860a799888.
const checkInput, checkCRC = "123456789", "rosUhgp5mIg="

// quirkyServer claims to hold checkInput. Its zero value checks Content-MD5.
type quirkyServer struct {
	etag, crc, content string // replace the correct values
	mismatchCode       string // replaces BadDigest
	damagedUploads     int    // how many uploads are damaged in transit
	ignoresMD5         bool
	echoesMD5          bool
	deniesProbe        bool
	deniesReads        bool

	hasProbe bool
}

func (s *quirkyServer) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	claimed, err := base64.StdEncoding.DecodeString(r.Header.Get("Content-MD5"))
	if err != nil {
		return nil, err
	}
	if r.Method == http.MethodPut && s.damagedUploads > 0 {
		s.damagedUploads--
		body[0]++
	}
	sum := md5.Sum(body)
	if s.echoesMD5 {
		copy(sum[:], claimed)
	}

	w := httptest.NewRecorder()
	isProbe := path.Base(r.URL.Path) == probeName
	switch {
	case isProbe && s.deniesProbe, r.Method == http.MethodGet && s.deniesReads:
		http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
	case r.Method == http.MethodPut && !s.ignoresMD5 && !bytes.Equal(sum[:], claimed):
		http.Error(w, "<Error><Code>"+cmp.Or(s.mismatchCode, "BadDigest")+"</Code></Error>", http.StatusBadRequest)
	case r.Method == http.MethodPut:
		s.hasProbe = isProbe
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, sum))
	case r.Method == http.MethodDelete:
		s.hasProbe = !isProbe
	default:
		w.Header().Set("ETag", cmp.Or(s.etag, fmt.Sprintf(`"%x"`, md5.Sum([]byte(checkInput)))))
		if r.Header.Get("X-Amz-Checksum-Mode") == "ENABLED" {
			w.Header().Set("X-Amz-Checksum-Crc64nvme", s.crc)
		}
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(cmp.Or(s.content, checkInput)))
	}
	return w.Result(), nil
}

func TestProofNeedsAChecksumThatTheServerHasComputed(t *testing.T) {
	for name, c := range map[string]struct {
		server quirkyServer
		proven bool
	}{
		"checks Content-MD5":          {quirkyServer{}, true},
		"damage in transit":           {quirkyServer{damagedUploads: 1}, true},
		"Garage":                      {quirkyServer{mismatchCode: "InvalidDigest"}, true},
		"damage on the way to Garage": {quirkyServer{mismatchCode: "InvalidDigest", damagedUploads: 1}, true},
		"only computes the ETag":      {quirkyServer{ignoresMD5: true}, true},
		"opaque ETag, and a CRC":      {quirkyServer{etag: `"kms"`, crc: checkCRC}, true},
		"opaque ETag":                 {quirkyServer{etag: `"kms"`}, false},
		"wrong CRC":                   {quirkyServer{crc: "AAAAAAAAAAA="}, false},
		"echoes Content-MD5":          {quirkyServer{echoesMD5: true}, false},
		"denies the probe":            {quirkyServer{deniesProbe: true}, false},
		"denies reads":                {quirkyServer{deniesReads: true}, false},
		"object is too short":         {quirkyServer{content: checkInput[1:]}, false},
		"object is too long":          {quirkyServer{content: checkInput + "0"}, false},
	} {
		client, err := s3client.New(s3client.Config{Endpoint: "http://s3.test"}, "b", &http.Client{Transport: &c.server})
		if err != nil {
			t.Fatal(err)
		}
		b := &Bucket{client: client}

		proven, err := b.PutAndProve(t.Context(), "k", strings.NewReader(checkInput), 0)
		if err != nil || proven != c.proven || c.server.hasProbe {
			t.Errorf("%s: got proven=%v and error %v; the probe remains: %v", name, proven, err, c.server.hasProbe)
		}
	}
}

func TestProofCoversMultipartUploads(t *testing.T) {
	b, err := Open("bucket", []byte(s3test.Start(t).Credentials))
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()

	for _, size := range []int{minPartSize - 1, minPartSize, minPartSize + 1} {
		proven, err := b.PutAndProve(t.Context(), "k", bytes.NewReader(make([]byte, size)), 0)
		if err != nil || !proven {
			t.Errorf("%d bytes: got proven=%v and error %v", size, proven, err)
		}
	}
}
