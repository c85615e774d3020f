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

	"muster/isolate/isolatetest"
)

const databasePage = 8 << 10

// newDatabase returns a source with one large file and 1,000 small ones.
func newDatabase(b *testing.B, dir string, mib int) (*copyNode, *os.File) {
	source, data := newSourceNode(b, dir), randomBytes(1<<20)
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
	source, table := newDatabase(b, b.TempDir(), mib)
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
		source, _ := newDatabase(b, b.TempDir(), mib)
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

// BenchmarkStandbyResume reports the traffic of a pass that is interrupted twice, relative to its changes.
func BenchmarkStandbyResume(b *testing.B) {
	for b.Loop() {
		b.ReportMetric(interruptTwice(b), "sent/changed")
	}
}

// BenchmarkBusyFile copies a file of 1 GiB as often as the source allows, at the shortest interval. It reports the
// longest freeze and the frozen share of the time.
func BenchmarkBusyFile(b *testing.B) {
	b.Run("read", func(b *testing.B) { measureBusyFile(b, b.TempDir()) })
	b.Run("cloned", func(b *testing.B) { measureBusyFile(b, isolatetest.CloningDisk(b, "2G")) })
}

func measureBusyFile(b *testing.B, dir string) {
	const mib, interval = 1024, 5 * time.Second
	source, table := newDatabase(b, dir, mib)
	target := newCopyNode(b, b.TempDir())
	var since time.Time
	var total, longest time.Duration
	writePages := func() (err error) {
		for range 100 {
			page := rand.Int64N(mib << 20 / databasePage)
			_, writeErr := table.WriteAt(binary.BigEndian.AppendUint64(nil, rand.Uint64()), page*databasePage)
			err = errors.Join(err, writeErr)
		}
		return err
	}
	source.onFreeze = func(frozen bool) (err error) {
		if frozen {
			err, since = writePages(), time.Now()
			return err
		}
		total, longest = total+time.Since(since), max(longest, time.Since(since))
		return writePages()
	}
	target.mustFollow(source, 1)
	total, longest = 0, 0
	for b.Loop() {
		began := time.Now()
		target.mustFollow(source, 2)
		<-time.After(max(source.spacing().Remaining, time.Until(began.Add(interval))))
	}
	b.ReportMetric(longest.Seconds(), "frozen-s")
	b.ReportMetric(100*total.Seconds()/b.Elapsed().Seconds(), "frozen-%")
}
