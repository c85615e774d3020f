package s3

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/isolate/lib/s3client"
	"muster/node/volumes/s3/s3test"
)

// largePages responds with nine pages that each use an eighth of the memory limit.
type largePages struct{ sent int }

func (s *largePages) RoundTrip(*http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	fmt.Fprintf(w, "<ListBucketResult><Contents><Key>%s</Key></Contents>", strings.Repeat("x", maxListMemory/8))
	if s.sent++; s.sent < 9 {
		fmt.Fprint(w, "<NextContinuationToken>next</NextContinuationToken>")
	}
	fmt.Fprint(w, "</ListBucketResult>")
	return w.Result(), nil
}

func TestListLimitsItsMemory(t *testing.T) {
	client, err := s3client.New(s3client.Config{Endpoint: "http://s3.test"}, "b", &http.Client{Transport: &largePages{}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := (&Bucket{client: client}).List(t.Context(), ""); !strings.Contains(fmt.Sprint(err), "TooManyObjects") {
		t.Errorf("got %v, want TooManyObjects", err)
	}
}

// openWithObject returns a client for a server, after it has stored an object there.
func openWithObject(t *testing.T, server *s3test.Server, key string) *Bucket {
	t.Helper()
	b, err := Open("bucket", []byte(server.Credentials))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.Close)
	if err := b.Put(t.Context(), key, strings.NewReader("content"), 0); err != nil {
		t.Fatal(err)
	}
	return b
}

func TestDeleteCanBeRepeated(t *testing.T) {
	server := s3test.Start(t)
	b := openWithObject(t, server, "k")
	for attempt := range 2 {
		if err := b.Delete(t.Context(), "k"); err != nil || len(server.Objects()) > 0 {
			t.Errorf("attempt %d: got error %v and %d objects", attempt+1, err, len(server.Objects()))
		}
	}
}

func TestDeleteFailsWithoutTheBucket(t *testing.T) {
	b, _ := serve(t, func(string) (int, string) { return 404, "<Error><Code>NoSuchBucket</Code></Error>" })
	if err := b.Delete(t.Context(), "k"); err == nil {
		t.Error("the deletion succeeded")
	}
}
