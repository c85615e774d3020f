package master

import (
	"runtime"
	"testing"
)

func forcedCollections() uint32 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.NumForcedGC
}

func TestReserveHeapForcesNoCollectionOfALargeHeap(t *testing.T) {
	connections := make([]byte, 2*minPreallocation)
	runtime.GC()
	before := forcedCollections()
	if ReserveHeap(len(connections) / memoryOfAgent); forcedCollections() != before {
		t.Error("a heap that was large enough has been collected")
	}
	runtime.KeepAlive(connections)
}
