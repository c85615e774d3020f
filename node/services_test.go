package node

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestRequestBodyIsConvertedToUTF8(t *testing.T) {
	for sent, want := range map[string]string{
		"":                                  "",
		`{"id":"a"}`:                        `{"id":"a"}`,
		"\ufeff" + `{"id":"a"}`:             `{"id":"a"}`,
		"\xff\xfe{\x00}\x00":                "{}",
		strings.Repeat("x", maxServiceCall): strings.Repeat("x", maxServiceCall),
	} {
		r := httptest.NewRequest(http.MethodPost, "/v2/apps", strings.NewReader(sent))
		if got, err := readBodyUTF8(httptest.NewRecorder(), r); err != nil || string(got) != want {
			t.Errorf("readBodyUTF8(%.20q) = %.20q, %v; want %.20q", sent, got, err, want)
		}
	}
	r := httptest.NewRequest(http.MethodPost, "/v2/apps", strings.NewReader(strings.Repeat("x", maxServiceCall+1)))
	if _, err := readBodyUTF8(httptest.NewRecorder(), r); err == nil {
		t.Error("readBodyUTF8() accepted an endless request body, want an error")
	}
}
