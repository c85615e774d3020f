package replay

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	imageformat "muster/isolate/image/format"
	"muster/telemetry/estimate"
)

// Limits that keep a parsed file within memory.
const (
	maxLine   = 1 << 21 // bytes; enough for a year of five-minute steps
	maxCells  = 1 << 28 // total number of values, at 4 bytes each
	taskCells = 64      // memory overhead of one task, counted in values
)

var (
	errLong = fmt.Errorf("a line is longer than %d bytes, or a quote is not closed", maxLine)
	errMuch = fmt.Errorf("more than %d values", maxCells)
)

// Read reads traces from files, which may be gzip-compressed, and detects their formats. A CPU file and a memory file
// for the same VMs are merged into one trace.
func Read(names []string) ([]*Trace, error) {
	var out, memory []*Trace
	for _, name := range names {
		t, err := readFile(name)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if t.Kinds[0] == estimate.Mem {
			memory = append(memory, t)
			continue
		}
		if !slices.ContainsFunc(out, func(other *Trace) bool { return other.add(t) }) {
			out = append(out, t)
		}
	}
	for _, m := range memory {
		if !slices.ContainsFunc(out, func(t *Trace) bool { return t.Name == m.Name && len(t.Kinds) == 1 && t.join(m) }) {
			return nil, fmt.Errorf("%s: this file has only memory usage: also specify the CPU file for the same VMs",
				m.Files[0].Name)
		}
	}
	return out, nil
}

const bitbrains = "bitbrains"

func readFile(name string) (*Trace, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if err := countValues(f); err != nil {
		return nil, err
	}
	sum := sha256.New()
	t, err := read(io.TeeReader(f, sum))
	if err != nil {
		return nil, err
	}
	if !t.hasUsage() {
		return nil, errors.New("the trace contains no usage or no allocations")
	}
	if _, err := io.Copy(sum, f); err != nil { // hash any bytes that the parser did not read
		return nil, err
	}
	t.called(name)
	t.Files = []File{{filepath.Base(name), hex.EncodeToString(sum.Sum(nil))}}
	return t, nil
}

// countValues rejects a file that has too many values, before the file is parsed. The file size is no guide, because
// one compressed megabyte can hold hundreds of millions of values.
func countValues(f *os.File) error {
	b, err := imageformat.Decompress(f)
	if err != nil {
		return err
	}
	defer b.Close()
	buf, n := make([]byte, 1<<20), 0
	for err == nil && n <= maxCells {
		var got int
		got, err = b.Read(buf)
		n += bytes.Count(buf[:got], []byte(","))
	}
	if n > maxCells {
		return errMuch
	}
	_, err = f.Seek(0, io.SeekStart) // read errors are reported later by the parser
	return err
}

// read detects the format of a file and parses it.
func read(r io.Reader) (*Trace, error) {
	plain, err := imageformat.Decompress(r)
	if err != nil {
		return nil, err
	}
	defer plain.Close()
	b := bufio.NewReaderSize(transform.NewReader(plain, unicode.BOMOverride(transform.Nop)), 64<<10) // some spreadsheets write UTF-16
	first, err := b.Peek(4 << 10)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if bytes.Contains(first, []byte("\r")) && !bytes.Contains(first, []byte("\n")) {
		return nil, errors.New("lines end in a carriage return without a line feed: save the file as CSV UTF-8")
	}
	above := 0
	for line := range strings.Lines(string(first)) {
		if comma := heads(line); comma != 0 {
			b.Discard(above) // cannot fail, because Peek buffered these bytes
			return readCSV(b, comma, strings.Count(string(first[:above]), "\n"))
		}
		above += len(line)
	}
	line, _, _ := strings.Cut(string(first), "\n")
	if s := sourceOf(strings.TrimSpace(line)); s != nil {
		return s.read(b)
	}
	return readSeries(b)
}

// heads checks whether line is the header of a user-supplied CSV file. It returns the column separator if so, and 0
// otherwise.
func heads(line string) rune {
	for _, comma := range ",;\t" {
		names := map[string]bool{}
		for name := range strings.SplitSeq(line, string(comma)) {
			names[columnName(name)] = true
		}
		if names["task"] && len(names) > 1 {
			return comma
		}
	}
	return 0
}

// columnName normalizes a column name by removing whitespace and quotes and converting it to lower case.
func columnName(text string) string {
	return strings.ToLower(strings.Trim(strings.TrimSpace(text), `"`))
}

// format describes a public data set with one task per line. Fields are separated by semicolons, and the last field is
// the usage series.
type format struct {
	name      string
	fits      func(f []string) bool
	task      func(f []string) (Task, float64, error) // also returns the scale factor for the series
	kind      estimate.Kind
	synthetic []string
}

var formats = []format{
	{
		name: bitbrains, kind: estimate.CPU, // vm;cores;capacity_MHz;permille
		fits: func(f []string) bool { return len(f) == 4 },
		task: func(f []string) (Task, float64, error) {
			cores, err := amount(f[1])
			if err == nil && cores > most[estimate.CPU] {
				err = fmt.Errorf("%q is too many CPUs for one machine", f[1])
			}
			return Task{Name: f[0], Limit: estimate.Amounts{estimate.CPU: cores}}, cores / 1000, err
		},
	}, {
		name: bitbrains, kind: estimate.Mem, // vm;capacity_MB;percent
		fits: func(f []string) bool { return len(f) == 3 && !isDay(f[0]) },
		task: func(f []string) (Task, float64, error) {
			mb, err := amount(f[1])
			return Task{Name: f[0], Limit: estimate.Amounts{estimate.Mem: mb * 1e6}}, mb * 1e4, err
		},
	}, {
		name: "planetlab", kind: estimate.CPU, // day;vm;percent
		fits: func(f []string) bool { return len(f) == 3 && isDay(f[0]) },
		task: func(f []string) (Task, float64, error) {
			return Task{Name: f[0] + "/" + f[1], Limit: estimate.Amounts{estimate.CPU: 1}}, 0.01, nil
		},
		synthetic: []string{"a limit of 1 CPU each",
			"days are concatenated, with each VM-day starting at a different hour"},
	}, {
		name: "azure", kind: estimate.CPU, // vm;permille
		fits: func(f []string) bool { return len(f) == 2 },
		task: func(f []string) (Task, float64, error) {
			cores := azureCores(f[0])
			return Task{Name: f[0], Limit: estimate.Amounts{estimate.CPU: cores}}, cores / 1000, nil
		},
		synthetic: []string{"1 to 8 cores each"},
	},
}

// isDay reports whether s is a date such as 20110303, as opposed to a VM number.
func isDay(s string) bool {
	_, err := time.Parse("20060102", s)
	return err == nil
}

// azureCores derives a synthetic core count from a VM's name.
func azureCores(vm string) float64 {
	h := fnv.New64a()
	h.Write([]byte(vm)) // never fails
	return []float64{1, 2, 2, 4, 4, 8}[rand.New(rand.NewPCG(h.Sum64(), 0)).IntN(6)]
}

func amount(s string) (float64, error) {
	v, err := strconv.ParseFloat(s, 64)
	if err != nil || !(v >= 0 && v < 1e15) {
		return 0, fmt.Errorf("%q is not an amount of 0 or more", s)
	}
	return v, nil
}

func readSeries(r io.Reader) (*Trace, error) {
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 64<<10), maxLine)
	var t *Trace
	var of *format
	days := map[string]int{}
	cells := 0
	for n := 1; lines.Scan(); n++ {
		if strings.TrimSpace(lines.Text()) == "" {
			continue
		}
		f := strings.Split(lines.Text(), ";")
		if of == nil {
			i := slices.IndexFunc(formats, func(g format) bool { return g.fits(f) })
			if i < 0 {
				return nil, fmt.Errorf("line %d: %d semicolon-separated fields match no known format, and there is no CSV header with the columns task and time", n, len(f))
			}
			of = &formats[i]
			t = &Trace{Name: of.name, Step: 5 * time.Minute, Kinds: []estimate.Kind{of.kind}, Synthetic: of.synthetic}
		}
		if !of.fits(f) {
			return nil, fmt.Errorf("line %d: not in the format of the first line", n)
		}
		task, scale, err := of.task(f)
		if err == nil {
			task.Used[of.kind], err = series(f[len(f)-1], scale)
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
		if isDay(f[0]) {
			if _, ok := days[f[0]]; !ok {
				days[f[0]] = len(days)
			}
			task.Start = days[f[0]]*288 + startOf(task.Name)
		}
		if cells += task.Len() + taskCells; cells > maxCells {
			return nil, fmt.Errorf("line %d: %w", n, errMuch)
		}
		t.Tasks = append(t.Tasks, task)
	}
	if err := lines.Err(); errors.Is(err, bufio.ErrTooLong) {
		return nil, errLong
	} else if err != nil {
		return nil, err
	}
	if t == nil {
		return nil, errors.New("empty")
	}
	return t, nil
}

// startOf returns a synthetic start step within the day for a VM's daily series. The step is derived from the name of
// the series.
func startOf(name string) int {
	h := fnv.New64a()
	h.Write([]byte(name))
	return rand.New(rand.NewPCG(h.Sum64(), 1)).IntN(288)
}

func series(text string, scale float64) ([]float32, error) {
	values := strings.Split(text, ",")
	out := make([]float32, len(values))
	for i, s := range values {
		if s == "" {
			out[i] = missing
			continue
		}
		v, err := strconv.ParseFloat(s, 64)
		if err != nil || !(v >= 0 && v < 1e9) {
			return nil, fmt.Errorf("value %d: %q is not a usage value: it must be a non-negative number", i+1, s)
		}
		out[i] = float32(v * scale)
	}
	return out, nil
}

// join adds the series in a memory trace to the matching VMs of t. VMs that are missing from mem have no memory
// allocation. It returns false if the traces have no VM in common.
func (t *Trace) join(mem *Trace) (joined bool) {
	of := map[string]*Task{}
	for i := range mem.Tasks {
		of[mem.Tasks[i].Name] = &mem.Tasks[i]
	}
	for i := range t.Tasks {
		task := &t.Tasks[i]
		if m := of[task.Name]; m != nil && m.Len() == task.Len() {
			task.Used[estimate.Mem], task.Limit[estimate.Mem] = m.Used[estimate.Mem], m.Limit[estimate.Mem]
			joined = true
		}
	}
	if joined {
		t.Kinds, t.Files = append(t.Kinds, estimate.Mem), append(t.Files, mem.Files...)
	}
	return joined
}
