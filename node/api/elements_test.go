package api_test

import (
	"strings"
	"testing"
)

func TestBodyWithTooManyValuesIsRejected(t *testing.T) {
	body := `{"type":"GET_HEALTH","a":[` + strings.Repeat("0,", 100_000) + "0]}"
	wantSingle(t, do(newWorld(t).handler, request("POST /api/v1", body, jsonType)), 400, "split the request")
}
