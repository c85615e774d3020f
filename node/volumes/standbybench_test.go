package volumes

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"sync"
	"testing"
	"time"
)

const databasePage = 8 << 10

// newDatabase returns a source with one large file and 1,000 small ones.
func newDatabase(b *testing.B, mib int) (*copyNode, *os.File) {
	source, data := newSourceNode(b, b.TempDir()), randomBytes(1<<20)
	for n := range 1000 {
		check(b, os.WriteFile(source.path(fmt.Sprint("b/catalog", n)), data[:databasePage], 0o600))
	}
	table, err := os.Create(source.path("a/table"))
	for n := 0; n < mib && err == nil; n++ {
		_, err = table.Write(data)
	}
	check(b, errors.Join(err, table.Sync()))
	b.Cleanup(func() { table.Close() })
	return source, table
}

// BenchmarkStandbyPass rewrites 1% of a database's pages before each pass, and one page per millisecond unless it is
// frozen. It reports the longest freeze, and the traffic in both directions relative to the distinct changed pages.
func BenchmarkStandbyPass(b *testing.B) {
	const mib, pages = 300, 300 << 20 / databasePage
	source, table := newDatabase(b, mib)
	target := newCopyNode(b, b.TempDir())
	target.mustFollow(source, 1)
	var running sync.Mutex
	var changed, traffic int64
	random, dirty := rand.New(rand.NewPCG(1, 1)), map[int64]bool{}
	writePage := func() {
		running.Lock()
		defer running.Unlock()
		page := random.Int64N(pages)
		dirty[page] = true
		if _, err := table.WriteAt(binary.BigEndian.AppendUint64(nil, random.Uint64()), page*databasePage); err != nil {
			b.Error(err)
		}
	}
	source.onFreeze = func(frozen bool) error {
		if frozen {
			running.Lock()
			return nil
		}
		changed += int64(len(dirty)) * databasePage
		clear(dirty)
		running.Unlock()
		return nil
	}
	var writing sync.WaitGroup
	b.Cleanup(writing.Wait)
	ctx := b.Context()
	writing.Go(func() {
		for tick := time.Tick(time.Millisecond); ctx.Err() == nil; <-tick {
			writePage()
		}
	})
	var frozen float64
	for b.Loop() {
		for range pages / 100 {
			writePage()
		}
		frozen = max(frozen, target.mustFollow(source, 2).Frozen)
		traffic += target.traffic.Load()
	}
	b.ReportMetric(frozen, "frozen-s")
	b.ReportMetric(float64(traffic)/float64(changed), "sent/changed")
}

// BenchmarkStandbyMemory compares the peak live heap of both nodes for volumes of 2 GiB and 128 MiB, during a first pass
// and a pass after the loss of the index.
func BenchmarkStandbyMemory(b *testing.B) {
	measure := func(mib int) (peak float64) {
		source, _ := newDatabase(b, mib)
		target := newCopyNode(b, b.TempDir())
		sample := func() {
			var m runtime.MemStats
			runtime.GC()
			runtime.GC() // a sync.Pool keeps unused buffers for one cycle
			runtime.ReadMemStats(&m)
			peak = max(peak, float64(m.HeapAlloc)/(1<<20))
		}
		source.beforeWrite, source.onFreeze = sample, func(bool) error { sample(); return nil }
		for range 2 {
			target.mustFollow(source, 1)
			source.dropIndex(source.own[0].Key)
		}
		return peak
	}
	for b.Loop() {
		small, large := measure(128), measure(2048)
		b.ReportMetric(large, "heap-MiB")
		b.ReportMetric(large/small, "large/small")
	}
}
