package images

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"muster/node/feature"
)

func TestStreamMarksAFailureThatAnotherNodeMayNotHave(t *testing.T) {
	for failure, want := range map[error]bool{feature.ErrNoLeader: true, feature.ErrForwardingDenied: false} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil)
		err := streamEvents(w, r, time.Hour, func(context.Context, func(int64, int64)) (string, error) {
			return "", failure
		})
		if strings.Contains(w.Body.String(), `"unavailable":true`) != want {
			t.Errorf("%v: streamed %s", err, w.Body)
		}
	}
}

func TestStreamReportsItsFailureToTheClientAndTheCaller(t *testing.T) {
	for _, want := range []error{nil, feature.ErrForwardingDenied} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil)
		err := streamEvents(w, r, time.Hour, func(context.Context, func(int64, int64)) (string, error) { return "id", want })
		if streamed := resultOf(w.Body.Bytes()); !errors.Is(err, want) || fmt.Sprint(streamed) != fmt.Sprint(want) {
			t.Errorf("returned %v and streamed %v, want %v", err, streamed, want)
		}
		if resultOf(w.Body.Bytes()[:w.Body.Len()-2]) == nil {
			t.Error("a truncated stream counts as a success")
		}
	}
}
