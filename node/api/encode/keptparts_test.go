package encode

import (
	"bytes"
	"runtime"
	"slices"
	"strconv"
	"testing"
)

// TestRunsEncodedByManyCoresComeInOrder encodes many uncached runs. It also makes one encoder panic, which must reach
// the caller.
func TestRunsEncodedByManyCoresComeInOrder(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	numbers := make([]int, 100*blockRuns)
	var want []byte
	for i := range numbers {
		numbers[i] = i
		want = strconv.AppendInt(want, int64(i), 10)
	}
	read := func(one func([]byte, int) []byte) []byte {
		encoder := func() func([]byte, int) []byte { return one }
		p := &Pace{}
		p.Begin()
		e := newCache(p)
		defer e.release()
		var pieces [][]byte
		for b := range partsOf(e, slices.Chunk(numbers, 3), encoder) {
			pieces = join(pieces, b)
		}
		if len(pieces) > len(numbers)/3/blockRuns+2 {
			t.Errorf("%d runs were split into too many pieces: %d", len(e.parts), len(pieces))
		}
		return slices.Concat(pieces...)
	}
	if got := read(func(dst []byte, x int) []byte { return strconv.AppendInt(dst, int64(x), 10) }); !bytes.Equal(got, want) {
		t.Errorf("got %.200s…, want %.200s…", got, want)
	}
	defer func() {
		if r := recover(); r != "broken" {
			t.Errorf("the reader recovered %v, want the injected panic", r)
		}
	}()
	read(func(dst []byte, x int) []byte {
		if x == 1000 {
			panic("broken")
		}
		return dst
	})
}
