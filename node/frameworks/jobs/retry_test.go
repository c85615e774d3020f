package jobs

import (
	"fmt"
	"strings"
	"testing"
)

func TestRetryOfRetriedRunRepeatsNoFinishedItem(t *testing.T) {
	w := newWorld(t, jobJSON("a", `"count":4`))
	first := w.start("a").ID
	retry := func() Run {
		t.Helper()
		r, err := w.s.Retry(w.now, "a", first)
		w.check(err)
		return r
	}
	w.work(func(item int) bool { return item > 0 })
	second := retry()
	w.work(func(item int) bool { return item > 2 })

	third := retry()
	if third.RetryOf != second.ID {
		t.Errorf("the third run repeats %s, want %s", third.RetryOf, second.ID)
	}
	if again := retry(); again.ID != third.ID {
		t.Errorf("run %s was started while %s is active", again.ID, third.ID)
	}
	w.work(func(int) bool { return false })
	if len(w.launched) != 4+3+1 {
		t.Errorf("launched %d tasks, want 8", len(w.launched))
	}

	for _, id := range []string{first, second.ID} {
		_, err := w.s.Retry(w.now, "a", id)
		if !strings.Contains(fmt.Sprint(err), "its retry "+third.ID+" has succeeded") {
			t.Errorf("retrying %s: got %v, want an error that names %s", id, err, third.ID)
		}
	}
}

func TestRetryStaysInHistoryAsLongAsItsOriginal(t *testing.T) {
	w := newWorld(t, jobJSON("a", `"count":1`))
	fillHistory := func(fails bool) {
		for range historyLimit {
			w.start("a")
			w.work(func(int) bool { return fails })
		}
	}
	first := w.start("a").ID
	w.work(func(int) bool { return true })
	second, err := w.s.Retry(w.now, "a", first)
	w.check(err)
	w.work(func(int) bool { return false })

	fillHistory(false)
	if _, err := w.s.Retry(w.now, "a", first); !strings.Contains(fmt.Sprint(err), second.ID) {
		t.Errorf("got %v, want an error that names %s", err, second.ID)
	}

	fillHistory(true)
	fillHistory(false)
	if got := len(w.view("a").History.Runs); got != 2*historyLimit {
		t.Errorf("the history has %d runs, want %d", got, 2*historyLimit)
	}
}
