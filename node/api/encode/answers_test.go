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

// TestAnswersAreSerializedAndEvicted also checks that a client which disconnects stops waiting.
func TestAnswersAreSerializedAndEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := NewAnswers()
		begun, end, first := make(chan struct{}), make(chan struct{}), make(chan error)
		go func() {
			_, _, err := a.Make(t.Context(), "state", func(*Cache) ([][]byte, error) { close(begun); <-end; return nil, nil })
			first <- err
		}()
		<-begun
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, _, err := a.Make(ctx, "state", func(*Cache) ([][]byte, error) { return nil, nil }); err != context.DeadlineExceeded {
			t.Errorf("a second response was built concurrently: %v", err)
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
			t.Error("the response was evicted too early")
		}
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if kept() {
			t.Error("the response was never evicted")
		}
	})
}

// TestPollingReadersAreThrottledTogether runs ten readers in a loop. Each response must be newer than its request, and
// building them must take a tenth of the time.
func TestPollingReadersAreThrottledTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const took, want = 10 * time.Millisecond, 100
		const during = (want - 1) * (restFactor + 1) * took
		a, start, made := NewAnswers(), time.Now(), 0
		var got atomic.Int32
		ctx, cancel := context.WithTimeout(t.Context(), during)
		defer cancel()
		var readers sync.WaitGroup
		for range 10 {
			readers.Go(func() {
				for asked := time.Now(); ; asked = time.Now() {
					body, done, err := a.Make(ctx, "state", func(*Cache) ([][]byte, error) {
						made++
						of := fmt.Append(nil, time.Since(start))
						time.Sleep(took)
						return [][]byte{of}, nil
					})
					if err != nil {
						return
					}
					if of, err := time.ParseDuration(string(body[0])); err != nil || start.Add(of).Before(asked) {
						t.Errorf("a request at %v got the stale state of %s", asked.Sub(start), body[0])
					}
					done()
					got.Add(1)
				}
			})
		}
		readers.Wait()
		if made != want || got.Load() < 9*want {
			t.Errorf("built %d responses, want %d; served %d", made, want, got.Load())
		}
	})
}

// TestBackToBackAnswerPausesBetweenParts reads twice back to back and once more after a delay. The pause that the first
// response requires is spread between the parts of the second.
func TestBackToBackAnswerPausesBetweenParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const parts, each = 50, time.Millisecond
		a := NewAnswers()
		read := func() (between []time.Duration) {
			last := time.Now()
			_, done, err := a.Make(t.Context(), "state", func(e *Cache) ([][]byte, error) {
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
				t.Errorf("read %d: pauses of %v, want %v", i, got, want)
			}
		}
	})
}

// TestAnswerStaysValidUntilDone reads responses after they have been evicted and after most of their parts have
// changed. Their memory is released afterwards.
func TestAnswerStaysValidUntilDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := NewAnswers()
		var facts [200]*[1]int // each fact is encoded as its index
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
			body, done, err := a.Make(t.Context(), "state", func(e *Cache) ([][]byte, error) {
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
			t.Errorf("built %d parts, but only %d changed", made, changed)
		}
		time.Sleep(keepParts + time.Second)
		synctest.Wait()
		for i, body := range bodies {
			if got := string(slices.Concat(body...)); got != wants[i] {
				t.Errorf("response %d has changed", i)
			}
			ends[i]()
		}
		if len(stores) < 3 || len(stores) > 10 {
			t.Errorf("used %d stores for seven changes, want 3 to 10", len(stores))
		}
		for i, s := range stores {
			if s.list != nil || len(s.free.chunks) > 0 {
				t.Errorf("store %d was not released", i)
			}
		}
	})
}
