package encode

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"testing"
)

// TestRunsEncodedByManyCoresComeInOrder checks that slices encoded in parallel are output in order, and that a panic in
// one encoder reaches the caller.
func TestRunsEncodedByManyCoresComeInOrder(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	numbers := make([]int, 100*blockRuns)
	var want []byte
	for i := range numbers {
		numbers[i] = i
		want = strconv.AppendInt(want, int64(i), 10)
	}
	read := func(one func([]byte, int) []byte) []byte {
		encoder := func() elementFunc[int] { return one }
		p := &Throttle{}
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

// TestOnlyChangedElementsOfARunAreEncoded changes, inserts and removes elements at the ends and in the middle of runs.
func TestOnlyChangedElementsOfARunAreEncoded(t *testing.T) {
	p := &Throttle{}
	p.Begin()
	e := newCache(p)
	defer e.release()
	for _, step := range []struct {
		runs    [][]int
		encoded []int
	}{
		{[][]int{{1, 2, 3}, {4, 5, 6}}, []int{1, 2, 3, 4, 5, 6}},
		{[][]int{{1, 20, 3}, {400, 5, 6}}, []int{20, 400}},
		{[][]int{{1, 7, 20, 30}, {5, 6}}, []int{7, 30}},
		{[][]int{{1, 7}, {20, 30}, {5, 6}}, nil},
		{[][]int{{8}}, []int{8}},
	} {
		var encoded []int
		one := func(dst []byte, x int) []byte {
			encoded = append(encoded, x)
			return fmt.Append(dst, " ", x)
		}
		e.answer, e.used, e.size = e.answer+1, 0, 0
		body := slices.Collect(partsOf(e, slices.Values(step.runs), func() elementFunc[int] { return one }))
		e.store(body)
		got, want := "["+string(slices.Concat(body...))[1:]+"]", fmt.Sprint(slices.Concat(step.runs...))
		if got != want || !slices.Equal(encoded, step.encoded) {
			t.Errorf("got %s after encoding elements %v, want %s after encoding %v", got, encoded, want, step.encoded)
		}
	}
	if len(e.byEnd) != 1 {
		t.Errorf("%d elements are indexed, want 1", len(e.byEnd))
	}
}
