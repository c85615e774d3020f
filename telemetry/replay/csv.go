package replay

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/telemetry/estimate"
)

// Step length and limits for user-supplied CSV files.
const (
	csvStep  = 5 * time.Minute
	maxSteps = 366 * 24 * 12 // a year
	held     = 12            // maximum number of steps that one sample is carried forward
)

// usedColumns and limitColumns are the CSV column names for each resource.
var usedColumns = [estimate.NumKinds]string{"cpu_used", "mem_used"}
var limitColumns = [estimate.NumKinds]string{"cpu_limit", "mem_limit"}

// most holds the largest amounts accepted for one task, in CPUs and in bytes of memory. The CPU value is the largest
// number of CPUs that the kernel supports, so a larger value must be in the wrong unit. Accepting it would make the
// closed-loop replay start a huge number of revocable tasks.
var most = estimate.Amounts{estimate.CPU: 8192, estimate.Mem: 1e18}

// csvReader parses a user-supplied CSV file. The file has a header, followed by one sample per line, with tasks in any
// order. Samples in the same five-minute slot are averaged. If two samples of a task are at most an hour apart, the
// earlier sample is repeated to fill the gap.
type csvReader struct {
	file    *lines
	rows    *csv.Reader
	columns map[string]int
	kinds   []estimate.Kind
	tasks   map[string]*csvTask
	order   []*csvTask
	cells   int
	utc     bool  // times are dates rather than seconds
	first   int64 // earliest slot of any sample
	last    int64
	marks   decimalMarks
	rare    int // number of long gaps between samples minus the number of short gaps
}

// csvTask holds the state of a task while it is parsed. The fields sum and count accumulate the samples in the task's
// latest time slot.
type csvTask struct {
	Task
	start int64 // first slot
	sum   estimate.Amounts
	count [estimate.NumKinds]int
}

// lines is a reader that limits the number of bytes read for one line. Without the limit, an unclosed quote would make
// the parser read the whole file as one line.
type lines struct {
	from io.Reader
	left int
}

func (l *lines) Read(p []byte) (int, error) {
	if l.left <= 0 {
		return 0, errLong
	}
	n, err := l.from.Read(p[:min(len(p), l.left)])
	l.left -= n
	return n, err
}

// readCSV parses a CSV file starting at its header. The parameter `above` is the number of lines that precede the
// header.
func readCSV(r io.Reader, comma rune, above int) (*Trace, error) {
	file := &lines{r, maxLine}
	c := &csvReader{file: file, rows: csv.NewReader(file), columns: map[string]int{}, tasks: map[string]*csvTask{}, first: math.MaxInt64}
	c.rows.Comma = comma
	c.rows.ReuseRecord = true
	c.rows.TrimLeadingSpace = comma != '\t' // with tabs, trimming would swallow empty cells
	if err := c.header(); err != nil {
		return nil, fmt.Errorf("line %d: %w", above+1, err)
	}
	for line := 1; ; {
		c.file.left = maxLine
		f, err := c.rows.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		for i := range f {
			f[i] = strings.TrimSpace(f[i])
		}
		if (err == nil || errors.Is(err, csv.ErrFieldCount)) && strings.Join(f, "") == "" { // a row of empty cells
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("after line %d: %w", above+line, err)
		}
		if line == 1 {
			_, err := strconv.ParseFloat(strings.Replace(f[c.columns["time"]], ",", ".", 1), 64)
			c.utc = err != nil
		}
		line, _ = c.rows.FieldPos(0)
		if err := c.normalizeNumbers(f); err != nil {
			return nil, fmt.Errorf("line %d: %w", above+line, err)
		}
		if err := c.sample(f); err != nil {
			return nil, fmt.Errorf("line %d: %w", above+line, err)
		}
	}
	if err := c.marks.check(); err != nil {
		return nil, err
	}
	if len(c.order) == 0 {
		return nil, errors.New("no samples after the header")
	}
	return c.trace()
}

func (c *csvReader) header() error {
	head, err := c.rows.Read()
	if err != nil {
		return err
	}
	for i, name := range head {
		name = columnName(name)
		if _, twice := c.columns[name]; twice && name != "" { // spreadsheets save empty columns
			return fmt.Errorf("duplicate column %q", name)
		}
		c.columns[name] = i
	}
	if _, ok := c.columns["time"]; !ok {
		return errors.New("the column time is missing")
	}
	for k := range estimate.NumKinds {
		_, used := c.columns[usedColumns[k]]
		_, limit := c.columns[limitColumns[k]]
		switch {
		case used && limit:
			c.kinds = append(c.kinds, k)
		case used:
			return fmt.Errorf("column %s requires column %s", usedColumns[k], limitColumns[k])
		case limit:
			return fmt.Errorf("column %s requires column %s", limitColumns[k], usedColumns[k])
		}
	}
	if !slices.Contains(c.kinds, estimate.CPU) {
		return errors.New(
			"the columns cpu_used and cpu_limit are required, because tasks are placed on machines by their CPU allocation")
	}
	return nil
}

func (c *csvReader) sample(f []string) error {
	slot, err := c.slot(f[c.columns["time"]])
	if err != nil {
		return err
	}
	if f[c.columns["task"]] == "" {
		return errors.New("task: empty")
	}
	if c.first, c.last = min(c.first, slot), max(c.last, slot); c.last-c.first >= maxSteps {
		return fmt.Errorf("time %q: the samples span more than a year", f[c.columns["time"]])
	}
	t := c.run(f, slot)
	at, length := slot-t.start, int64(t.Len())
	if at < 0 || at < length-1 {
		return fmt.Errorf("time %q: task %q has a later sample on an earlier line; its samples must be sorted by time", f[c.columns["time"]], t.Name)
	}
	if c.cells += int(max(0, at+1-length)) * len(c.kinds); c.cells > maxCells {
		return errMuch
	}
	for _, k := range c.kinds {
		t.extend(k, at)
		if err := t.add(f[c.columns[usedColumns[k]]], f[c.columns[limitColumns[k]]], k, at); err != nil {
			return err
		}
	}
	return nil
}

// run returns the task that a row belongs to. It starts a new task if the row names a different node, or follows a long
// gap in the samples.
func (c *csvReader) run(f []string, slot int64) *csvTask {
	name, node := f[c.columns["task"]], ""
	if at, ok := c.columns["node"]; ok && f[at] != "" {
		node = strings.Clone(f[at])
		name += "@" + node
	}
	t := c.tasks[name]
	if t != nil {
		if slot-t.start < int64(t.Len())+held {
			c.rare--
			return t
		}
		c.rare++
	}
	t = &csvTask{Name: strings.Clone(name), Node: node, start: slot}
	c.tasks[t.Name] = t
	c.order = append(c.order, t)
	c.cells += taskCells
	return t
}

// extend grows the series of resource k up to index at, and fills any gap with the latest sample.
func (t *csvTask) extend(k estimate.Kind, at int64) {
	for length := int64(len(t.Used[k])); length <= at; length++ {
		v := missing
		if length > 0 && length < at {
			v = t.Used[k][length-1]
		}
		t.Used[k] = append(t.Used[k], v)
		t.sum[k], t.count[k] = 0, 0
	}
}

// add records the usage and limit of one resource. An empty usage means that it was not measured.
func (t *csvTask) add(used, limit string, k estimate.Kind, at int64) error {
	if used != "" {
		v, err := strconv.ParseFloat(used, 64)
		if err != nil || !(v >= 0 && v <= most[k]) {
			return fmt.Errorf("%s: %q is not an amount from 0 to %g", usedColumns[k], used, most[k])
		}
		t.sum[k] += v
		t.count[k]++
		t.Used[k][at] = float32(t.sum[k] / float64(t.count[k]))
	}
	if limit != "" {
		v, err := strconv.ParseFloat(limit, 64)
		if err != nil || !(v >= 0 && v <= most[k]) {
			return fmt.Errorf("%s: %q is not an amount from 0 to %g", limitColumns[k], limit, most[k])
		}
		t.Limit[k] = max(t.Limit[k], v)
	}
	return nil
}

// slot parses a time and returns the number of its five-minute slot.
func (c *csvReader) slot(text string) (int64, error) {
	if c.utc {
		at, err := parseTime(text)
		if err != nil {
			return 0, fmt.Errorf("time: %q must have the format of the first sample: seconds, or a time such as 2006-01-02T15:04:05Z", text)
		}
		return at.Unix() / int64(csvStep/time.Second), nil
	}
	v, err := strconv.ParseFloat(text, 64)
	if err != nil || !(v >= 0 && v < 1e12) {
		return 0, fmt.Errorf("time: %q must be a non-negative number of seconds", text)
	}
	return int64(v / csvStep.Seconds()), nil
}

// plausible rejects a file that appears to give CPU usage in percent instead of CPUs. It detects this when total usage
// is several times the total allocation. A single task may exceed its allocation for a while, but real totals are never
// that high.
func (c *csvReader) plausible() error {
	var used, limit float64
	for _, t := range c.order {
		for _, v := range t.Used[estimate.CPU] {
			if v >= 0 && t.Limit[estimate.CPU] > 0 {
				used, limit = used+float64(v), limit+t.Limit[estimate.CPU]
			}
		}
	}
	if limit > 0 && used > 4*limit {
		return fmt.Errorf("cpu_used: total usage is %.0f times the allocation: expecting CPUs, such as 0.62 for 31 %% of 2 CPUs", used/limit)
	}
	return nil
}

func (c *csvReader) trace() (*Trace, error) {
	if c.rare > 0 {
		return nil, fmt.Errorf("most samples are more than %v apart, which is too sparse to predict peaks", held*csvStep)
	}
	if err := c.plausible(); err != nil {
		return nil, err
	}
	out := &Trace{Name: "csv", Step: csvStep, Kinds: c.kinds}
	for _, t := range c.order {
		t.Start = int(t.start - c.first)
		out.Tasks = append(out.Tasks, t.Task)
	}
	return out, nil
}
