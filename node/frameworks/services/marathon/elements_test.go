package marathon

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestBodyWithTooManyValuesIsRejected(t *testing.T) {
	r := httptest.NewRequest("POST", "/", strings.NewReader("["+strings.Repeat("0,", 250_000)+"0]"))
	_, err := readBody(r)
	if !strings.Contains(fmt.Sprint(err), "split the request") {
		t.Errorf("got %v, want an error about the number of values", err)
	}
}
