package logstream

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func noFlush() error { return nil }

func FuzzReaderAcceptsOnlyWhatWriterCanRepeat(f *testing.F) {
	f.Add([]byte("{\"type\":\"data\",\"file\":1,\"position\":9,\"size\":2}\na\n"))
	f.Add([]byte("{\"type\":\"error\",\"status\":404,\"message\":\"x\"}\n"))
	f.Add([]byte("{\"size\":-1}\n"))
	f.Fuzz(func(t *testing.T, input []byte) {
		frame, err := NewReader(bytes.NewReader(input), func() {}).Next()
		if err != nil || len(input) > maxMessage/3 {
			return
		}
		var encoded bytes.Buffer
		w := NewWriter(&encoded, noFlush)
		if err := errors.Join(w.Send(frame), w.Close()); err != nil {
			t.Fatal(err)
		}
		frames := NewReader(&encoded, func() {})
		again, err := frames.Next()
		for again.Type == Heartbeat && frame.Type != Heartbeat {
			again, err = frames.Next()
		}
		if err != nil || !reflect.DeepEqual(again, frame) {
			t.Errorf("got %+v, %v, want %+v", again, err, frame)
		}
	})
}

func TestReaderRejectsOversizedAndTruncatedFrames(t *testing.T) {
	for input, want := range map[string]error{
		"{\"size\":1048577}\n":           ErrInvalid,
		"{\"file\":-1}\n":                ErrInvalid,
		strings.Repeat(" ", 2*maxHeader): ErrInvalid,
		"{\"size\":2}\na":                io.ErrUnexpectedEOF,
		"":                               io.ErrUnexpectedEOF,
	} {
		if _, err := NewReader(strings.NewReader(input), func() {}).Next(); !errors.Is(err, want) {
			t.Errorf("%.30q: got %v, want %v", input, err, want)
		}
	}
}

func TestReaderTellsAnIdleSenderFromADeadOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, out := io.Pipe()
		w := NewWriter(out, noFlush)
		frames := NewReader(in, func() { in.Close() })
		for range 100 {
			if frame, err := frames.Next(); err != nil || frame.Type != Heartbeat {
				t.Fatalf("got %+v, %v", frame, err)
			}
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Hour) // a slow receiver
		began := time.Now()
		if _, err := frames.Next(); !errors.Is(err, ErrSilent) || time.Since(began) != SilenceTimeout {
			t.Errorf("got %v after %v", err, time.Since(began))
		}
	})
}

func TestAgeStaysAnAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var req Request
		if err := json.Unmarshal([]byte(`{"since":"90m","until":"2026-01-31T08:00:00Z"}`), &req); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		got, err := json.Marshal(req)
		if want := `{"files":null,"since":"1h31m0s","until":"2026-01-31T08:00:00Z"}`; err != nil || string(got) != want {
			t.Errorf("got %s, %v", got, err)
		}
	})
}
