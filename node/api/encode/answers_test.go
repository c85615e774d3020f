package encode

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestAnswersAreSerializedAndEvicted checks that responses are built one at a time and later evicted from the cache. It
// also checks that a request stops waiting when its client disconnects.
func TestAnswersAreSerializedAndEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := NewResponseBuilder()
		begun, end, first := make(chan struct{}), make(chan struct{}), make(chan error)
		go func() {
			_, _, err := a.Build(t.Context(), "state", func(*Cache) ([][]byte, error) { close(begun); <-end; return nil, nil })
			first <- err
		}()
		<-begun
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, _, err := a.Build(ctx, "state", func(*Cache) ([][]byte, error) { return nil, nil }); err != context.DeadlineExceeded {
			t.Errorf("Make returned %v while another response was being built, want DeadlineExceeded", err)
		}
		close(end)
		if err := <-first; err != nil {
			t.Error(err)
		}
		kept := func() bool {
			a.turn <- struct{}{}
			defer func() { <-a.turn }()
			return a.kinds["state"] != nil
		}
		time.Sleep(keepParts - time.Second)
		if !kept() {
			t.Error("the response was evicted from the cache too early")
		}
		synctest.Sleep(2 * time.Second)
		if kept() {
			t.Error("the response was never evicted from the cache")
		}
	})
}

// TestPollingReadersAreThrottledTogether runs ten clients that poll continuously. Each response must be built after its
// request arrived, and building responses must take only a tenth of the elapsed time.
func TestPollingReadersAreThrottledTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const took, want = 10 * time.Millisecond, 100
		const during = (want - 1) * (restFactor + 1) * took
		a, start, made := NewResponseBuilder(), time.Now(), 0
		var got atomic.Int32
		ctx, cancel := context.WithTimeout(t.Context(), during)
		defer cancel()
		var readers sync.WaitGroup
		for range 10 {
			readers.Go(func() {
				for asked := time.Now(); ; asked = time.Now() {
					body, done, err := a.Build(ctx, "state", func(*Cache) ([][]byte, error) {
						made++
						of := fmt.Append(nil, time.Since(start))
						time.Sleep(took)
						return [][]byte{of}, nil
					})
					if err != nil {
						return
					}
					if of, err := time.ParseDuration(string(body[0])); err != nil || start.Add(of).Before(asked) {
						t.Errorf("a request sent at %v was answered with stale state from %s",
							asked.Sub(start), body[0])
					}
					done()
					got.Add(1)
				}
			})
		}
		readers.Wait()
		if made != want || got.Load() < 9*want {
			t.Errorf("built %d responses (want %d) and served %d (want at least %d)", made, want, got.Load(), 9*want)
		}
	})
}

// TestBackToBackAnswerPausesBetweenParts checks throttling. A response that immediately follows another must pause
// between its parts, and a response after a delay must not.
func TestBackToBackAnswerPausesBetweenParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const parts, each = 50, time.Millisecond
		a := NewResponseBuilder()
		read := func() (between []time.Duration) {
			last := time.Now()
			_, done, err := a.Build(t.Context(), "state", func(e *Cache) ([][]byte, error) {
				for range parts {
					e.Part(new(int), func(dst []byte) []byte {
						between = append(between, time.Since(last))
						time.Sleep(each)
						last = time.Now()
						return dst
					})
				}
				return nil, nil
			})
			if err != nil {
				t.Fatal(err)
			}
			done()
			return between[1:]
		}
		for i, want := range []time.Duration{0, restFactor * each, 0} {
			if i == 2 {
				time.Sleep(restMost)
			}
			if got := read(); slices.Min(got) != want || slices.Max(got) != want {
				t.Errorf("read %d: got pauses of %v between response parts, want %v each", i, got, want)
			}
		}
	})
}

// TestAnswerStaysValidUntilDone checks that a response body stays readable until done is called, even if the cache has
// evicted or replaced its parts. The memory must be released after done.
func TestAnswerStaysValidUntilDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := NewResponseBuilder()
		var facts [200]*[1]int // each element is encoded as its index
		for i := range facts {
			facts[i] = &[1]int{i}
		}
		var stores []*chunks
		var bodies [][][]byte
		var wants []string
		var ends []func()
		made, changed := 0, len(facts)
		for round := range 20 {
			var want string
			body, done, err := a.Build(t.Context(), "state", func(e *Cache) ([][]byte, error) {
				var out [][]byte
				for _, f := range facts {
					text := fmt.Sprintf("%01000d", f[0])
					want += text
					out = join(out, e.Part(f, func(dst []byte) []byte { made++; return append(dst, text...) }))
				}
				if !slices.Contains(stores, e.in) {
					stores = append(stores, e.in)
				}
				return out, nil
			})
			if err != nil {
				t.Fatal(err)
			}
			bodies, wants, ends = append(bodies, body), append(wants, want), append(ends, done)
			for i := round % 3; i < len(facts); i += 3 {
				facts[i] = &[1]int{facts[i][0] + 1000}
				if round < 19 {
					changed++
				}
			}
		}
		if made != changed {
			t.Errorf("encoded %d response parts, want only the %d that changed", made, changed)
		}
		synctest.Sleep(keepParts + time.Second)
		for i, body := range bodies {
			if got := string(slices.Concat(body...)); got != wants[i] {
				t.Errorf("the body of response %d changed while it was still in use", i)
			}
			ends[i]()
		}
		if len(stores) < 3 || len(stores) > 10 {
			t.Errorf("used %d buffer stores for seven changes, want 3 to 10", len(stores))
		}
		for i, s := range stores {
			if s.list != nil || len(s.free.chunks) > 0 {
				t.Errorf("buffer store %d still holds memory, want it released", i)
			}
		}
	})
}
