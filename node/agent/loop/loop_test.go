package loop

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// run runs l until stop is called.
func run(t *testing.T, l *Loop) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		l.Run(ctx)
		close(ended)
	}()
	return func() {
		cancel()
		<-ended
	}
}

func TestHangingJobReleasesSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New()
		stop := run(t, l)
		var second time.Duration
		began, idle := time.Now(), 0
		l.Post(func() {
			p := l.NewPool(1, time.Minute, func() { idle++ })
			p.Do("", func() { <-l.Context().Done() })
			p.Do("", func() { second = time.Since(began) })
		})
		time.Sleep(time.Hour)
		stop() // waits for the hanging job
		if second != time.Minute || idle != 1 {
			t.Errorf("the second job started after %v, want 1m; idle was called %d times, want 1", second, idle)
		}
	})
}

// One owner has queued a hundred jobs of one second each. A second owner still gets the next free slot, and from then
// on the two owners share the slots.
func TestSlotsAreSharedByOwners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New()
		stop := run(t, l)
		p := l.NewPool(2, 0, nil)
		began := time.Now()
		starts := make(map[string][]int) // start times in seconds; written only on the loop
		add := func(owner string, jobs int) {
			l.Post(func() {
				for range jobs {
					p.Do(owner, func() {
						at := int(time.Since(began) / time.Second)
						l.Post(func() { starts[owner] = append(starts[owner], at) })
						time.Sleep(time.Second)
					})
				}
			})
		}
		add("burst", 100)
		time.Sleep(9*time.Second + time.Second/2)
		add("quiet", 1)
		time.Sleep(10 * time.Second)
		add("steady", 5)
		add("quiet", 1)
		time.Sleep(time.Minute)
		stop()
		if got := starts["quiet"]; !slices.Equal(got, []int{10, 20}) {
			t.Errorf("sequential jobs started at %v, want 10 and 20", got)
		}
		if got := starts["steady"]; !slices.Equal(got, []int{20, 21, 22, 23, 24}) {
			t.Errorf("five jobs started at %v, want 20 to 24", got)
		}
		if got := starts["burst"]; len(got) != 100 || got[19] != 9 || got[99] != 53 {
			t.Errorf("the burst of jobs started at times %v, want 100 jobs, with the 20th at 9 and the last at 53", got)
		}
	})
}

func TestCanceledJobRunsWithoutSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New()
		stop := run(t, l)
		ctx, cancel := context.WithCancel(t.Context())
		reported := 0
		l.Post(func() {
			p := l.NewPool(1, 0, nil)
			p.Do("", func() { <-l.Context().Done() })
			p.DoUntil(ctx, "", func() { reported++ })
		})
		synctest.Wait()
		cancel()
		synctest.Wait()
		stop()
		if reported != 1 {
			t.Errorf("the callback ran %d times, want 1", reported)
		}
	})
}

func TestAskFailsAfterLoopStops(t *testing.T) {
	l := New()
	stop := run(t, l)
	ask := func() (int, error) {
		return Query(t.Context(), l, func(answer func(int, error)) { answer(7, nil) })
	}
	if n, err := ask(); n != 7 || err != nil {
		t.Errorf("a request to the running loop returned %d, %v; want 7, nil", n, err)
	}
	stop()
	for len(l.inbox) < cap(l.inbox) { // fill the inbox, which is no longer read
		l.inbox <- nil
	}
	if _, err := ask(); !errors.Is(err, ErrStopped) {
		t.Errorf("a request to the stopped loop returned %v, want ErrStopped", err)
	}
}
