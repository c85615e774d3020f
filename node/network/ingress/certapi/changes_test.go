package certapi

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWaitingNodeLearnsOfAChangeImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r revisions
		first := r.await(t.Context(), "")
		if r.await(t.Context(), first) != first {
			t.Error("the revision has changed by itself")
		}

		began := time.Now()
		time.AfterFunc(time.Second, r.advance)
		second := r.await(t.Context(), first)
		r.advance() // between two requests
		third := r.await(t.Context(), second)
		if second == first || third == second || time.Since(began) != time.Second {
			t.Errorf("got the revisions %s, %s and %s after %v", first, second, third, time.Since(began))
		}
	})
}
