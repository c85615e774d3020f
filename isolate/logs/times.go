package logs

import (
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Tasks write directly to their files, so lines have no timestamps. Instead, an extended attribute of the output file
// holds samples of its length. A task can forge them, which affects only the reading of its own output.
const (
	timesXattr = "user.muster.times"
	maxSamples = 128
	sampleSize = 16
)

// Sample records that the output before a position was written no later than a time, in Unix milliseconds.
type Sample struct{ Time, Position int64 }

// RecordTime samples the length of an output file, for PositionAt.
func RecordTime(dir *os.File, name string) error {
	live, err := open(dir, name, unix.O_RDONLY)
	if live == nil {
		return err
	}
	defer live.Close()
	samples, err := readSamples(dir, live, name)
	if err != nil {
		return err
	}
	data, err := binary.Append(nil, binary.LittleEndian, thinSamples(samples))
	if err != nil {
		return err
	}
	return unix.Fsetxattr(int(live.Fd()), timesXattr, data, 0)
}

// Samples returns the samples of an output file, oldest first. The last one is at its end.
func Samples(dir *os.File, name string) ([]Sample, error) {
	live, err := open(dir, name, unix.O_RDONLY)
	if err != nil {
		return nil, err
	}
	if live == nil {
		return nil, &os.PathError{Op: "open", Path: name, Err: os.ErrNotExist}
	}
	defer live.Close()
	return readSamples(dir, live, name)
}

// PositionAt returns a position before which all output is older than t. Some output after it may be older too.
func PositionAt(dir *os.File, name string, t time.Time) (position int64, err error) {
	live, err := open(dir, name, unix.O_RDONLY)
	if live == nil {
		return 0, err
	}
	defer live.Close()
	samples, err := readSamples(dir, live, name)
	for _, s := range samples {
		if s.Time < t.UnixMilli() {
			position = s.Position
		}
	}
	return position, err
}

// FormatTimes returns the samples of an output file, oldest first, as space-separated POSITION:MILLISECONDS.
func FormatTimes(dir *os.File, name string) (string, error) {
	live, err := open(dir, name, unix.O_RDONLY)
	if live == nil {
		return "", err
	}
	defer live.Close()
	samples, err := readSamples(dir, live, name)
	var fields []string
	for _, s := range samples {
		fields = append(fields, fmt.Sprintf("%d:%d", s.Position, s.Time))
	}
	return strings.Join(fields, " "), err
}

// readSamples returns the stored samples, followed by one for the current end.
func readSamples(dir, live *os.File, name string) ([]Sample, error) {
	chunk, err := Read(dir, name, math.MaxInt64, nil)
	if err != nil {
		return nil, err
	}
	info, err := live.Stat() // after Read, so that the time covers all output up to the end
	if err != nil {
		return nil, err
	}
	last, data := Sample{info.ModTime().UnixMilli(), chunk.End}, make([]byte, maxSamples*sampleSize)
	n, err := unix.Fgetxattr(int(live.Fd()), timesXattr, data)
	if err != nil {
		return []Sample{last}, nil // missing, unsupported or forged
	}
	samples := make([]Sample, n/sampleSize)
	if _, err := binary.Decode(data, binary.LittleEndian, samples); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(samples, func(s Sample) bool { return s.Position > last.Position || s.Time > last.Time }) {
		samples = nil // the file was truncated, or the clock was set back
	}
	return append(samples, last), nil
}

// thinSamples removes the sample that leaves the smallest gap for its age, if there are too many.
func thinSamples(samples []Sample) []Sample {
	if len(samples) <= maxSamples {
		return samples
	}
	now, best := samples[len(samples)-1].Time, 1
	gap := func(i int) float64 {
		return float64(samples[i+1].Time-samples[i-1].Time) / float64(now-samples[i+1].Time+1)
	}
	for i := 2; i < len(samples)-1; i++ {
		if gap(i) < gap(best) {
			best = i
		}
	}
	return slices.Delete(samples, best, best+1)
}
