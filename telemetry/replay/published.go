package replay

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"strconv"
	"strings"

	"muster/telemetry/estimate"
)

// source describes a public data set in its original format, with one sample per line. Some data sets have one file per
// VM, named after the VM. Such files are merged into one trace.
type source struct {
	name      string
	comma     string                                      // field separator; "" if a line holds one value
	width     int                                         // number of fields per line
	heading   string                                      // prefix of the header line; "" if there is no header
	row       func(f []string, nth int) (usersRow, error) // converts the sample with index nth
	kinds     []estimate.Kind
	perVM     bool
	synthetic []string
}

// usersRow is a row in the format of a user-supplied CSV file.
type usersRow struct{ task, time, cpuUsed, cpuLimit, memUsed, memLimit string }

var sources = []source{
	{
		name: "azure", comma: ",", width: 5, kinds: []estimate.Kind{estimate.CPU}, // seconds,vm,min,max,avg in percent
		row: func(f []string, _ int) (usersRow, error) {
			cores := azureCores(f[1])
			used, err := amount(f[4])
			return usersRow{task: f[1], time: f[0], cpuUsed: decimal(used * cores / 100), cpuLimit: decimal(cores)}, err
		},
		synthetic: []string{"1 to 8 cores each"},
	}, {
		// The columns are time;cores;MHz;MHz used;% used;KB;KB used;… The time is in seconds, although the header says
		// ms.
		name: bitbrains, comma: ";", width: 11, heading: "Timestamp", kinds: []estimate.Kind{estimate.CPU, estimate.Mem}, perVM: true,
		row: func(f []string, _ int) (usersRow, error) {
			cores, err := amount(f[1])
			percent, err2 := amount(f[4])
			memory, err3 := amount(f[5])
			used, err4 := amount(f[6])
			return usersRow{
				task: "vm", time: f[0], cpuUsed: decimal(percent * cores / 100), cpuLimit: f[1], memUsed: decimal(used * 1024), memLimit: decimal(memory * 1024),
			}, errors.Join(err, err2, err3, err4)
		},
	}, {
		name: "planetlab", width: 1, kinds: []estimate.Kind{estimate.CPU}, perVM: true, // percent, every five minutes
		row: func(f []string, nth int) (usersRow, error) {
			used, err := amount(f[0])
			return usersRow{task: "vm", time: strconv.Itoa(nth * int(csvStep.Seconds())), cpuUsed: decimal(used / 100), cpuLimit: "1"}, err
		},
		synthetic: []string{"a limit of 1 CPU each"},
	},
}

func isNumber(s string) bool {
	_, err := strconv.ParseFloat(s, 64)
	return err == nil
}

func decimal(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }

// fields splits a line into fields and trims their whitespace.
func (s source) fields(line string) []string {
	f := []string{line}
	if s.comma != "" {
		f = strings.Split(line, s.comma)
	}
	for i := range f {
		f[i] = strings.TrimSpace(f[i])
	}
	return f
}

// sourceOf returns the source whose format matches a file's first line, or nil if there is none.
func sourceOf(first string) *source {
	for i := range sources {
		s := &sources[i]
		f := s.fields(first)
		if len(f) == s.width && (s.heading == "" && isNumber(f[0]) || s.heading != "" && strings.HasPrefix(f[0], s.heading)) {
			return s
		}
	}
	return nil
}

// read parses a file by converting each line to a row of a user-supplied CSV file.
func (s *source) read(r io.Reader) (*Trace, error) {
	c := &csvReader{tasks: map[string]*csvTask{}, first: math.MaxInt64, kinds: s.kinds, columns: map[string]int{
		"task": 0, "time": 1, usedColumns[estimate.CPU]: 2, limitColumns[estimate.CPU]: 3, usedColumns[estimate.Mem]: 4, limitColumns[estimate.Mem]: 5,
	}}
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 64<<10), maxLine)
	samples := 0
	for n := 1; lines.Scan(); n++ {
		f := s.fields(lines.Text())
		if strings.TrimSpace(lines.Text()) == "" || n == 1 && s.heading != "" {
			continue
		}
		if len(f) != s.width {
			return nil, fmt.Errorf("line %d: not in the format of the first line", n)
		}
		row, err := s.row(f, samples)
		samples++
		if err == nil {
			err = c.sample([]string{row.task, row.time, row.cpuUsed, row.cpuLimit, row.memUsed, row.memLimit})
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
	}
	if err := lines.Err(); err != nil {
		return nil, err
	}
	t, err := c.trace()
	if err != nil {
		return nil, err
	}
	t.Name, t.Synthetic, t.perVM, t.from = s.name, s.synthetic, s.perVM, c.first
	return t, nil
}

// called sets the task name of a single-VM trace to the name of its file.
func (t *Trace) called(file string) {
	for i := range t.Tasks {
		if t.perVM {
			t.Tasks[i].Name = strings.TrimSuffix(filepath.Base(file), filepath.Ext(file))
		}
	}
}

// add merges trace o into t if both are single-VM traces from the same data set. It reports whether it merged them.
func (t *Trace) add(o *Trace) bool {
	if !t.perVM || !o.perVM || t.Name != o.Name {
		return false
	}
	first := min(t.from, o.from)
	for _, part := range []*Trace{t, o} {
		for i := range part.Tasks {
			part.Tasks[i].Start += int(part.from - first)
		}
		part.from = first
	}
	t.Tasks, t.Files = append(t.Tasks, o.Tasks...), append(t.Files, o.Files...)
	return true
}
