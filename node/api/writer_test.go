package api_test

import (
	"encoding/json"
	"net/http/httptest"
	"strconv"
	"testing"

	"muster/node/api"
	"muster/node/api/encode"
)

// TestMultiChunkResponseIsComplete checks the Content-Length and the JSONP form of a response that has several chunks.
func TestMultiChunkResponseIsComplete(t *testing.T) {
	const n = 200_000
	var out encode.Writer
	out.Array(func() {
		for i := range n {
			out.Object(func() { out.Key("number").Int(i) })
		}
	})
	if len(out.Chunks()) < 3 {
		t.Fatal(len(out.Chunks()), "chunks")
	}
	for query, around := range map[string][2]string{"": {}, "?jsonp=f": {"f(", ");"}} {
		w := httptest.NewRecorder()
		if err := api.WriteJSON(w, httptest.NewRequest("GET", "/state"+query, nil), out.Chunks()...); err != nil {
			t.Fatal(err)
		}
		body := w.Body.String()
		if got := w.Header().Get("Content-Length"); got != strconv.Itoa(len(body)) {
			t.Errorf("%q: body has %d bytes, but Content-Length is %s", query, len(body), got)
		}
		var list []struct{ Number int }
		if err := json.Unmarshal([]byte(body[len(around[0]):len(body)-len(around[1])]), &list); err != nil || len(list) != n {
			t.Fatalf("%q: %d elements, %v", query, len(list), err)
		}
		for i, e := range list {
			if e.Number != i {
				t.Fatalf("%q: element %d of the response has number %d, want its index", query, i, e.Number)
			}
		}
	}
}
