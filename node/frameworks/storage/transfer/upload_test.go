package transfer

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestUploadReachesEachWaitingRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newLiveWorker(LiveConfig{})
		ids := []string{"fails", "a", "b", "has its data", "unknown"}
		for _, id := range ids[:4] {
			w.jobs[id] = &job{uploadWanted: newSignal()}
		}
		await := func(id string) io.ReadCloser {
			return must(moveAttempt{w.Worker, w.job(id), id}.awaitUpload(t.Context()))
		}

		received := make(chan string)
		go func() { await("fails").Close() }()
		for n, id := range ids[1:3] {
			go func() {
				<-time.After(time.Duration(n) * offerTimeout / 2) // the second one is not ready when the upload begins
				received <- string(must(io.ReadAll(await(id))))
			}()
		}
		if err := w.Upload(ids, strings.NewReader("archive")); err != nil {
			t.Fatal(err)
		}
		if got := <-received + " " + <-received; got != "archive archive" {
			t.Errorf("got %q", got)
		}
	})
}
