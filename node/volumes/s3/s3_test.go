package s3

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
)

// serve returns a client for a server that records each request, and responds with what respond returns.
func serve(t *testing.T, respond func(request string) (int, string)) (*Bucket, func() []string) {
	var mu sync.Mutex
	var requests []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		size, err := io.Copy(io.Discard, r.Body)
		if err != nil || !strings.Contains(r.Header.Get("Authorization"), "Credential=id/") {
			t.Errorf("got a request with the headers %v and error %v", r.Header, err)
		}
		mu.Lock()
		defer mu.Unlock()
		request := r.Method + " " + r.RequestURI
		if r.Method == http.MethodPut {
			request += fmt.Sprint(" ", size)
		}
		requests = append(requests, request)
		status, body := respond(request)
		if body == uploadID {
			w.Header().Set("ETag", "e")
		}
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}))
	t.Cleanup(server.Close)
	settings := "export AWS_ACCESS_KEY_ID=id\r\nAWS_SECRET_ACCESS_KEY='k='\nAWS_ENDPOINT_URL=" + server.URL
	b, err := Open("bucket", []byte(settings))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.Close)
	b.retry = 0
	return b, func() []string { mu.Lock(); defer mu.Unlock(); return slices.Clone(requests) }
}

const uploadID = "<R><UploadId>u</UploadId><ETag>e</ETag></R>"

func TestMultipartUploadRetriesALateError(t *testing.T) {
	failed := false
	b, requests := serve(t, func(request string) (int, string) {
		if strings.HasSuffix(request, "?uploadId=u") && !failed {
			failed = true
			return 200, "<Error><Code>InternalError</Code></Error>"
		}
		return 200, uploadID
	})
	err := b.Put(t.Context(), "a b/c+d", bytes.NewReader(make([]byte, minPartSize+1)), 0)
	const path = " /bucket/a%20b/c%2Bd?"
	want := []string{
		"POST" + path + "uploads=", "PUT" + path + "partNumber=1&uploadId=u 8388608",
		"PUT" + path + "partNumber=2&uploadId=u 1", "POST" + path + "uploadId=u", "POST" + path + "uploadId=u",
	}
	if err != nil || !slices.Equal(requests(), want) {
		t.Errorf("got error %v and the requests %q, want %q", err, requests(), want)
	}
}

func TestIncompleteContentIsNeverStored(t *testing.T) {
	b, requests := serve(t, func(string) (int, string) { return 200, uploadID })
	broken := iotest.ErrReader(io.ErrUnexpectedEOF)
	err := b.Put(t.Context(), "k", io.MultiReader(bytes.NewReader(make([]byte, minPartSize+1)), broken), 0)
	if all := requests(); err == nil || len(all) != 3 || all[2] != "DELETE /bucket/k?uploadId=u" {
		t.Errorf("got error %v and the requests %q, want an aborted upload", err, all)
	}
}

func TestListFollowsPagesAndDenialIsNotRetried(t *testing.T) {
	b, requests := serve(t, func(request string) (int, string) {
		rest := "<Contents><Key>a</Key></Contents><NextContinuationToken>next</NextContinuationToken>"
		if strings.HasPrefix(request, "DELETE") {
			return 403, "<Error><Code>AccessDenied</Code></Error>"
		} else if strings.Contains(request, "continuation-token=next") {
			rest = "<Contents><Key>b</Key></Contents>"
		}
		return 200, "<ListBucketResult>" + rest + "</ListBucketResult>"
	})
	if keys, err := b.List(t.Context(), ""); err != nil || !slices.Equal(keys, []string{"a", "b"}) {
		t.Errorf("got the keys %q and error %v, want a and b", keys, err)
	}
	failure, ok := errors.AsType[*Error](b.Delete(t.Context(), "a"))
	if !ok || !failure.Permanent() || len(requests()) != 3 {
		t.Errorf("got error %v after the requests %q", failure, requests())
	}
}

func TestBadSettingsAreNotQuoted(t *testing.T) {
	const keys = "AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b\n"
	for _, settings := range []string{
		"hunter2", keys + "AWS_REGION=hunter2/", keys + "AWS_ENDPOINT_URL=hunter2", keys + "AWS_CA_BUNDLE_BASE64=hunter2",
	} {
		if _, err := Open("bucket", []byte(settings)); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got error %v, want one without the value", settings, err)
		}
	}
}

func TestUploadFailsUnlessTheResponseConfirmsIt(t *testing.T) {
	for _, c := range []struct {
		size          int
		request, body string
	}{
		{minPartSize, "?uploadId=u", xml.Header + "  "},
		{minPartSize, "?uploadId=u", "<CompleteMultipartUploadResult/>"},
		{minPartSize, "?uploads=", "<html/>"},
		{1, "PUT", "<html/>"},
	} {
		b, _ := serve(t, func(request string) (int, string) {
			if strings.Contains(request, c.request) {
				return 200, c.body
			}
			return 200, uploadID
		})
		if err := b.Put(t.Context(), "k", bytes.NewReader(make([]byte, c.size)), 0); err == nil {
			t.Errorf("the upload succeeded although %s returned %q", c.request, c.body)
		}
	}
}
