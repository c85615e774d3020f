package volumes

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"muster/node/volumes/wire"
)

// BenchmarkBackupOfSmallFiles backs up 50,000 idle files of 1 kB and one busy file. It reports the CPU time, also
// relative to tar --zstd, the shortest freeze, and the bytes that the temporary copy writes to the page cache.
func BenchmarkBackupOfSmallFiles(b *testing.B) {
	const files, perDirectory = 50_000, 500
	n := newSourceNode(b, b.TempDir())
	content := make([]byte, 500)
	for number := range files {
		dir := n.path(fmt.Sprint("a/d", number/perDirectory))
		check(b, os.MkdirAll(dir, 0o700))
		rand.Read(content)
		check(b, os.WriteFile(fmt.Sprint(dir, "/", number), hex.AppendEncode(nil, content), 0o600))
	}
	<-time.After(time.Minute + time.Second) // only then does a file count as idle

	tar := exec.Command("tar", "--zstd", "-cf", "-", "-C", n.path("a"), ".")
	tar.Stdout = io.Discard // a pipe, because tar reads no content for /dev/null
	check(b, tar.Run())
	tarCPU := tar.ProcessState.UserTime() + tar.ProcessState.SystemTime()

	var archiveSize int64
	var frozen []float64
	cpuBefore, writtenBefore := processUsage(b)
	for b.Loop() {
		check(b, os.WriteFile(n.path("a/busy"), randomBytes(1000), 0o600))
		result, err := n.call(wire.Request{Operation: wire.Backup})
		check(b, err)
		archiveSize = result.Bytes
		frozen = append(frozen, result.Frozen)
	}

	cpu, written := processUsage(b)
	cpuPerBackup := (cpu - cpuBefore).Seconds() / float64(b.N)
	b.ReportMetric(cpuPerBackup, "cpu-s")
	b.ReportMetric(cpuPerBackup/tarCPU.Seconds(), "cpu/tar")
	b.ReportMetric(slices.Min(frozen), "frozen-s")
	b.ReportMetric(float64(written-writtenBefore)/float64(b.N)/1e6, "written-MB")
	b.ReportMetric(float64(archiveSize)/1e6, "archive-MB")
}

// processUsage returns the CPU time of this process, and the bytes that it has written to file systems.
func processUsage(b *testing.B) (cpu time.Duration, written int64) {
	var usage unix.Rusage
	check(b, unix.Getrusage(unix.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()), usage.Oublock * 512
}
