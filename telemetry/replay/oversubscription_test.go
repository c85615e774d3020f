package replay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/telemetry/estimate"
)

const azure = "testdata/azure_v1_70vm_avg.csv.gz"

func readOne(t *testing.T, text string) (*Trace, error) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "trace")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	traces, err := Read([]string{name})
	if err != nil {
		return nil, err
	}
	return traces[0], nil
}

func TestPublishedFormats(t *testing.T) {
	for name, c := range map[string]struct {
		text  string
		kind  estimate.Kind
		limit float64 // 0 if the limit is synthetic
		used  []float32
	}{
		"bitbrains": {"7;4;5852;500,,1000\n", estimate.CPU, 4, []float32{2, missing, 4}},
		"planetlab": {"20110303;some_host;25,100\n", estimate.CPU, 1, []float32{.25, 1}},
		"azure":     {"1633748;0,1000\n", estimate.CPU, 0, nil},
	} {
		trace, err := readOne(t, c.text)
		if err != nil || trace.Name != name || !slices.Equal(trace.Kinds, []estimate.Kind{c.kind}) || len(trace.Tasks) != 1 {
			t.Errorf("%s: %+v %v", name, trace, err)
			continue
		}
		task := trace.Tasks[0]
		if c.limit == 0 {
			c.limit, c.used = task.Limit[c.kind], []float32{0, float32(task.Limit[c.kind])}
		}
		same := slices.EqualFunc(task.Used[c.kind], c.used, func(a, b float32) bool { return a == b || a != a && b != b })
		if !(c.limit > 0) || task.Limit[c.kind] != c.limit || !same {
			t.Errorf("%s: parsed limit %v and usage %v, which differ from the expected values",
				name, task.Limit, task.Used[c.kind])
		}
	}
}

func TestReadMergesCPUAndMemoryFiles(t *testing.T) {
	dir := t.TempDir()
	cpu, mem := filepath.Join(dir, "cpu"), filepath.Join(dir, "mem")
	if err := os.WriteFile(cpu, []byte("7;4;5852;500,250\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(mem, []byte("7;2000;50,25\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	traces, err := Read([]string{mem, cpu})
	if err != nil || len(traces) != 1 || len(traces[0].Files) != 2 {
		t.Fatalf("%+v %v", traces, err)
	}
	task := traces[0].Tasks[0]
	if task.Limit != (estimate.Amounts{4, 2e9}) || task.Used[estimate.CPU][1] != 1 || task.Used[estimate.Mem][0] != 1e9 {
		t.Errorf("%+v", task)
	}
	// Some VMs appear in only one file, and one has no memory.
	if err := os.WriteFile(cpu, []byte("6;4;5852;500,250\n7;4;5852;500,250\n8;1;2000;1,2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(mem, []byte("7;2000;50,25\n8;0;0,0\n9;1;1,1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	traces, err = Read([]string{mem, cpu})
	if err != nil || len(traces) != 1 || len(traces[0].Tasks) != 3 || traces[0].Tasks[1].Limit != (estimate.Amounts{4, 2e9}) || traces[0].Tasks[0].Limit != (estimate.Amounts{4, 0}) {
		t.Fatalf("%+v %v", traces, err)
	}
	if _, err := Read([]string{mem}); err == nil || !strings.Contains(err.Error(), "also specify the CPU file for the same VMs") {
		t.Errorf("memory file without a CPU file: got %v, want an error", err)
	}
}

// The original data sets have one sample per line, and some have one file per VM.
func TestReadParsesOriginalDataSets(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		t.Helper()
		name = filepath.Join(dir, name)
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	const heading = "Timestamp [ms];\tCPU cores;\tCPU capacity provisioned [MHZ];\tCPU usage [MHZ];\tCPU usage [%];\tMemory capacity provisioned [KB];\tMemory usage [KB];\t" +
		"Disk read throughput [KB/s];\tDisk write throughput [KB/s];\tNetwork received throughput [KB/s];\tNetwork transmitted throughput [KB/s]\n"
	rest := ";\t6.7108864E7;\t1024;\t0.0;\t55.2;\t0.6;\t0.9\n"
	traces, err := Read([]string{
		write("1.csv", heading+"1376314846;\t4;\t11703.99;\t10912.0;\t50"+rest), write("2.csv", heading+"1376315146;\t2;\t11703.99;\t10912.0;\t100"+rest),
		write("vm_a", "25\n\n100\n \n"), write("vm_b", "50\n50\n"), write("readings.csv", "0,x+/u1,19.984,24.66,50\n300,x+/u1,19.984,24.66,100\n"),
	})
	if err != nil || len(traces) != 3 {
		t.Fatalf("%+v, %v", traces, err)
	}
	bits, lab, azure := traces[0], traces[1], traces[2]
	if a, b := bits.Tasks[0], bits.Tasks[1]; a.Name != "1" || b.Name != "2" || b.Start != a.Start+1 || a.Used[estimate.CPU][0] != 2 || b.Used[estimate.CPU][0] != 2 || a.Used[estimate.Mem][0] != 1<<20 {
		t.Errorf("the Bitbrains data set was parsed incorrectly: %+v", bits)
	}
	if len(lab.Tasks) != 2 || !slices.Equal(lab.Tasks[0].Used[estimate.CPU], []float32{.25, 1}) {
		t.Errorf("the PlanetLab data set was parsed incorrectly: %+v", lab)
	}
	if u := azure.Tasks[0].Used[estimate.CPU]; len(u) != 2 || u[1] != 2*u[0] || float64(u[1]) != azure.Tasks[0].Limit[estimate.CPU] {
		t.Errorf("the Azure data set was parsed incorrectly: %+v", azure)
	}
}

const header = "task,time,cpu_used,cpu_limit,mem_used,mem_limit\n"

func TestCSVAveragesSamplesAndFillsGaps(t *testing.T) {
	trace, err := readOne(t, header+"a,600,1,4,1e9,2e9\nb,900,2,8,,\na,700,3,4,,\na,1200,0.5,4,1e9,3e9\n")
	if err != nil {
		t.Fatal(err)
	}
	a, b := trace.Tasks[0], trace.Tasks[1]
	if a.Start != 0 || b.Start != 1 || a.Len() != 3 || trace.Steps() != 3 {
		t.Errorf("task a starts at step %d, b at %d, and a spans %d of %d steps; want 0, 1, 3 and 3",
			a.Start, b.Start, a.Len(), trace.Steps())
	}
	if cpu := a.Used[estimate.CPU]; !slices.Equal(cpu, []float32{2, 2, .5}) || a.Limit != (estimate.Amounts{4, 3e9}) {
		t.Errorf("got CPU usage %v and limit %v, want [2 2 0.5] and [4 3e9]", cpu, a.Limit)
	}
}

// utf16 encodes ASCII text as UTF-16LE with a byte order mark, as Windows programs do.
func utf16(text string) string {
	out := []byte{0xFF, 0xFE}
	for _, c := range []byte(text) {
		out = append(out, c, 0)
	}
	return string(out)
}

// Each case encodes the same samples in a different CSV dialect.
func TestCSVDialects(t *testing.T) {
	for name, text := range map[string]string{
		"dates":                       "task,time,cpu_used,cpu_limit\na,2026-01-02T10:00:00Z,1,4\na,2026-01-02T10:10:00Z,2,4\n",
		"spreadsheet dates":           "task,time,cpu_used,cpu_limit\na,2026-01-02 10:00:00,1,4\na,2026-01-02 10:10:00,2,4\n",
		"a spreadsheet":               "\ufefftask;time;cpu_used;cpu_limit\r\na;0;1;4\r\na;600;2;4\r\n",
		"Excel's Unicode text format": utf16("task\ttime\tcpu_used\tcpu_limit\r\na\t0\t1\t4\r\na\t600\t2\t4\r\n"),
		"blanks":                      "task,time,cpu_used,cpu_limit\na,0,1,4\n   \na , 600, 2 ,4\n",
		"quotes":                      `"task","time","cpu_used","cpu_limit"` + "\n\"a\",0,1,4\n\"a\",600,2,4\n",
		"capitals":                    "Task,Time,CPU_used,CPU_limit\na,0,1,4\na,600,2,4\n",
		"a title":                     "Usage of our cluster\n\ntask,time,cpu_used,cpu_limit\na,0,1,4\n\na,600,2,4\n\n",
		"another order":               "time,task,cpu_limit,cpu_used\n0,a,4,1\n600,a,4,2\n",
		"decimal commas":              "task;time;cpu_used;cpu_limit\na;0;1,000;4\na;600,5;2,0;4\n",
		"quoted decimal commas":       "task,time,cpu_used,cpu_limit\na,0,\"1,0\",4\na,600,2,4\n",
		"no seconds":                  "task,time,cpu_used,cpu_limit\na,2026-01-02 10:00,1,4\na,2026-01-02 10:10,2,4\n",
		"German dates":                "task;time;cpu_used;cpu_limit\na;02.01.2026 23:55;1;4\na;03.01.2026 00:05;2;4\n",
		"empty rows and columns":      "task;time;cpu_used;cpu_limit;;\n;;;;;\na;0;1;4;;\na;600;2;4;;\n;;;;;\n;;\n",
		"empty cells between tabs":    "task\tnode\ttime\tcpu_used\tcpu_limit\na\t\t0\t1\t4\na\t\t600\t2\t4\n",
		"an extra column":             "task,zone,time,cpu_used,cpu_limit\na,b,0,1,4\na,b,600,2,4\n",
	} {
		trace, err := readOne(t, text)
		if err != nil || !slices.Equal(trace.Tasks[0].Used[estimate.CPU], []float32{1, 1, 2}) {
			t.Errorf("%s: %+v %v", name, trace, err)
		}
	}
	const head = "task,node,time,cpu_used,cpu_limit\n"
	gap, err := readOne(t, head+"a,n,0,1,4\na,n,300,1,4\na,n,9000,1,4\n")
	if err != nil || len(gap.Tasks) != 2 || gap.Tasks[1].Start != 30 || gap.Steps() != 31 {
		t.Errorf("parsing a trace with a two-hour gap returned %+v, %v; want 2 tasks and 31 steps", gap, err)
	}
	moved, err := readOne(t, head+"a,n,0,1,4\na,m,300,1,4\n")
	if err != nil || len(moved.Tasks) != 2 || moved.Tasks[1].Node != "m" {
		t.Errorf("parsing a task that changed nodes returned %+v, %v; want one task per node", moved, err)
	}
}

func TestErrorsNameFileAndLine(t *testing.T) {
	for text, want := range map[string]string{
		"":                                       "trace: empty",
		"what\n":                                 "line 1: 1 semicolon-separated fields match no known format",
		"1;2;3;4\n1;2\n":                         "line 2: not in the format of the first line",
		"1;-1;3;4\n":                             `line 1: "-1" is not an amount of 0 or more`,
		"1;0;3;4\n":                              "the trace contains no usage or no allocations",
		"1;2;3;,\n":                              "the trace contains no usage or no allocations",
		"1;2;3;4,-1\n":                           `line 1: value 2: "-1" is not a usage`,
		header:                                   "no samples after the header",
		header + "a,0,1,4,1,2\na,0\n":            "line 3",
		header + "a,0,x,4,1,2\n":                 `line 2: cpu_used: "x" is not an amount`,
		header + "a,0,1,-4,1,2\n":                `line 2: cpu_limit: "-4" is not an amount`,
		header + "a,0,1,4e9,1,2\n":               `line 2: cpu_limit: "4e9" is not an amount from 0 to 8192`,
		header + "a,900,1,4,1,2\na,0,1,4,1,2\n":  `line 3: time "0": task "a" has a later sample on an earlier line`,
		header + "a,0,1,4,1,2\na,1e11,1,4,1,2\n": "line 3: time \"1e11\": the samples span more than a year",
		header + "a,0,1,4,1,2\nb,1e9,1,4,1,2\n":  "line 3: time \"1e9\": the samples span more than a year",
		header + "a,0,1,4,1,2\na,9e3,1,4,1,2\n":  "most samples are more than 1h0m0s apart",
		header + "a,0,1,,1,2\n":                  "the trace contains no usage or no allocations",
		header + "a,0,,4,1,2\n":                  "the trace contains no usage or no allocations",
		header + "a,0,1,4,1,2\na,soon,1,4,1,2\n": `line 3: time: "soon"`,
		header + "a,0,1,4,\"1,024\",2048\n":      `"1,024" is ambiguous`,
		header + "a,0,0.5,4,\"1,024\",2048\n":    `line 2: mem_used: the file has both "0.5" and "1,024"`,
		header + ",0,1,4,1,2\n":                  "line 2: task: empty",
		header + "a,0,31,2,,\na,300,26,2,,\n":    "cpu_used: total usage is 14 times the allocation: expecting CPUs",
		"task,cpu_used,cpu_limit\n":              "line 1: the column time is missing",
		"task,time,cpu_used\n":                   "line 1: column cpu_used requires column cpu_limit",
		"task,time,mem_used,mem_limit\n":         "line 1: the columns cpu_used and cpu_limit are required",
	} {
		_, err := readOne(t, text)
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "/trace: ") {
			t.Errorf("%.60q: %v", text, err)
		}
	}
}

// An unclosed quote or a missing newline must not cause the whole file to be read into memory.
func TestReadLimitsLineLength(t *testing.T) {
	for _, text := range []string{header + "\"a,0,1,4,1,2\n", "1;2;3;4", header + "a"} {
		endless := &io.LimitedReader{R: letters{}, N: 1 << 30}
		_, err := read(io.MultiReader(strings.NewReader(text), endless))
		if !errors.Is(err, errLong) || endless.N < 1<<30-2*maxLine {
			t.Errorf("%q: got error %v after reading %d bytes, want errLong within two line limits",
				text, err, 1<<30-endless.N)
		}
	}
}

type letters struct{}

func (letters) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = '1'
	}
	return len(p), nil
}

func FuzzRead(f *testing.F) {
	for _, text := range []string{header + "a,0,1,4,1,2\n", "7;4;5852;500,,1000\n", "20110303;h;1\n", "1;2\n", "\x1f\x8b"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		trace, err := read(strings.NewReader(text))
		if err != nil {
			return
		}
		for i := range trace.Tasks {
			task := &trace.Tasks[i]
			for _, k := range trace.Kinds {
				if limit := task.Limit[k]; limit < 0 || math.IsNaN(limit) || math.IsInf(limit, 0) || task.Start < 0 {
					t.Fatalf("%+v", task)
				}
			}
		}
	})
}

func TestPlacementRespectsCapacityAndKeepsAllRuns(t *testing.T) {
	traces, err := Read([]string{azure})
	if err != nil {
		t.Fatal(err)
	}
	w := place(traces[0], Placement{Seed: 3})
	total := 0
	for _, runs := range w.machines {
		for step := 0; step < w.steps; step += 97 {
			sum := 0.0
			for _, r := range runs {
				if r.from <= step && step < r.to {
					sum += r.task.Limit[estimate.CPU]
				}
			}
			if sum > 48 {
				t.Fatalf("%g CPUs are allocated at step %d, want at most 48", sum, step)
			}
		}
		for _, r := range runs {
			total += r.to - r.from
		}
	}
	if w.unplaced == 0 && total != 70*4032 {
		t.Errorf("placed %d of %d task steps", total, 70*4032)
	}
}

// The candidates must include each classical estimator with the parameters that the daemon uses.
func TestCandidatesIncludeDaemonEstimators(t *testing.T) {
	n := estimate.NewNode(estimate.Config{})
	for step := range 288 {
		var samples []estimate.Sample
		for task := range 5 {
			used := float64((37*step+58*task)%288) / 288 // a different value at every step
			samples = append(samples, estimate.Sample{Task: fmt.Sprint(task), Used: estimate.Amounts{used, 0}, Limit: estimate.Amounts{3, 0}})
		}
		n.Observe(epoch.Add(time.Duration(step)*5*time.Minute), samples)
	}
	for _, name := range []string{"max", "share", "sigma", "percentiles"} {
		e, err := estimate.NewByName(name, estimate.Config{})
		if err != nil {
			t.Fatal(err)
		}
		want := e.Predict(n)
		if !slices.ContainsFunc(candidates(estimate.Config{}), func(c candidate) bool {
			return strings.HasPrefix(c.family, name) && c.make().Predict(n) == want
		}) {
			t.Errorf("no candidate estimator predicts the same as the daemon's estimator %s (%v)", name, want)
		}
	}
}

// A trace that records nodes is replayed on those nodes, unless Placement.IgnoreNodes is set.
func TestReplayUsesRecordedPlacement(t *testing.T) {
	var text strings.Builder
	text.WriteString("task,node,time,cpu_used,cpu_limit\n")
	for _, task := range []string{"a,n1", "b,n2", "c,n1"} {
		for i := range 60 {
			fmt.Fprintf(&text, "%s,%d,0.5,2\n", task, 600+300*i)
		}
	}
	trace, err := readOne(t, text.String())
	if err != nil {
		t.Fatal(err)
	}
	report, err := Run(t.Context(), []*Trace{trace}, Config{})
	if err != nil {
		t.Fatal(err)
	}
	if s := report.Groups[0].Shape; !s.Recorded || s.Machines != 2 || s.Steps != 60 {
		t.Errorf("%+v", s)
	}
	w := place(trace, Placement{})
	if len(w.machines[0]) != 2 || len(w.machines[1]) != 1 || w.machines[1][0].task.Name != "b@n2" {
		t.Errorf("%+v", w.machines)
	}
	if w := place(trace, Placement{IgnoreNodes: true}); len(w.machines) != 1 {
		t.Errorf("got %d machines with synthetic placement, want 1", len(w.machines))
	}
	trace.Tasks[2].Node = ""
	if w := place(trace, Placement{}); len(w.machines) != 1 {
		t.Errorf("got %d machines when one task has no node, want 1", len(w.machines))
	}
}

func TestRunRejectsShortTrace(t *testing.T) {
	trace, err := readOne(t, "task,time,cpu_used,cpu_limit\na,0,1,2\na,3000,1,2\n")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Run(t.Context(), []*Trace{trace}, Config{}); err == nil || !strings.Contains(err.Error(), "only 55m0s long, which leaves nothing to evaluate") || !strings.Contains(err.Error(), "horizon shorter than 1h0m0s") {
		t.Errorf("%v", err)
	}
}

func TestRunRejectsOversizedTasks(t *testing.T) {
	trace := bursts(5, 100, 50)
	if _, err := Run(t.Context(), []*Trace{trace}, Config{Placement: Placement{Cores: 2}}); err == nil || !strings.Contains(err.Error(), "none of its tasks fits on a machine of 2 CPUs") {
		t.Errorf("%v", err)
	}
	trace.Tasks[0].Limit[estimate.CPU] = 1e15
	if w := place(trace, Placement{}); len(w.machines) != 1 || w.unplaced == 0 {
		t.Errorf("got %d machines and %d unplaced tasks, want 1 machine and some unplaced tasks",
			len(w.machines), w.unplaced)
	}
}

// This test checks the learned estimator's savings and violation rate on the sample trace. Other traces cannot be
// redistributed with the source, so they are checked manually.
func TestLearnedEstimatorMeetsTargetOnSampleTrace(t *testing.T) {
	traces, err := Read([]string{azure})
	if err != nil {
		t.Fatal(err)
	}
	report, err := Run(t.Context(), traces, Config{Placement: Placement{Seed: 5}})
	if err != nil {
		t.Fatal(err)
	}
	g := report.Groups[0]
	row, best := g.Learned(), g.Rows[len(g.Rows)-1]
	if row.Savings.Value < .74 || row.Savings.Value > best.Savings.Value || best.Estimator != oracle || best.Violations.Value != 0 {
		t.Errorf("got savings %+v, want between 0.74 and those of the oracle %+v", row.Savings, best)
	}
	if v := row.Violations.Value; v < .005 || v > .015 {
		t.Errorf("violation rate = %g, want 0.005 to 0.015", v)
	}
	if g.OverTuned.Value < 0 {
		t.Errorf("negative gain over the best tuned estimator: %+v", g.OverTuned)
	}
}

func TestReportIsDeterministic(t *testing.T) {
	trace := bursts(20, 400, 350)
	var first string
	for range 2 {
		report, err := Run(t.Context(), []*Trace{trace}, Config{ClosedLoop: true, Runs: 2})
		if err != nil {
			t.Fatal(err)
		}
		text, err := json.Marshal(report)
		if err != nil {
			t.Fatal(err)
		}
		if first != "" && first != string(text) {
			t.Error("two replays of the same trace produced different reports")
		}
		first = string(text)
	}
	var svg strings.Builder
	report, err := Run(t.Context(), []*Trace{trace}, Config{})
	if err != nil {
		t.Fatal(err)
	}
	if err := report.WriteSVG(&svg); err != nil || !strings.HasSuffix(svg.String(), "</svg>\n") || strings.Contains(svg.String(), "NaN") {
		t.Errorf("%v: %.200s", err, svg.String())
	}
}

// bursts returns a trace whose tasks are idle until the given step, and then all use their full allocation.
func bursts(tasks, steps, at int) *Trace {
	t := &Trace{Name: "bursts", Step: 5 * time.Minute, Kinds: []estimate.Kind{estimate.CPU}}
	for i := range tasks {
		task := Task{Name: fmt.Sprint(i), Limit: estimate.Amounts{estimate.CPU: 4}}
		for s := range steps {
			used := float32(0.02)
			if s >= at {
				used = 4
			}
			task.Used[estimate.CPU] = append(task.Used[estimate.CPU], used)
		}
		t.Tasks = append(t.Tasks, task)
	}
	return t
}

// No estimator can predict that all tasks burst at the same time. The resulting overload must last only one step, and
// must not exceed the oversubscribed capacity. No revocable tasks may start during the burst.
func TestSimultaneousBurstOverloadsOneStep(t *testing.T) {
	const at = 300 // the step of the burst, one day and one hour into the trace
	trace := bursts(48, 400, at)
	w := place(trace, Placement{Seed: 1, LongRunning: 1})
	for i := range w.machines {
		s := newShop(w, i, estimate.Config{}, 1)
		e := estimate.NewLearned(estimate.Config{})
		limit, freed := 0.0, 0.0
		for step := range w.steps {
			s.step(step, e, true)
			switch {
			case step < at:
				limit, freed = s.node.Limit(estimate.CPU), max(freed, float64(len(s.tasks)))
			case len(s.tasks) > 0:
				t.Fatalf("machine %d, step %d: %d revocable tasks still run during the burst", i, step, len(s.tasks))
			}
		}
		if freed < limit/2 {
			t.Errorf("%g of %g CPUs were freed while the tasks were idle, want at least half", freed, limit)
		}
		if s.overloads.short != 1 || s.excess[0] > freed/limit+1e-9 {
			t.Errorf("machine %d: got %g overloaded steps with excess %v, want 1 within the freed %g of %g CPUs",
				i, s.overloads.short, s.excess, freed, limit)
		}
	}
}

func TestRunStopsOnCanceledContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Run(ctx, []*Trace{bursts(4, 100, 50)}, Config{}); err == nil {
		t.Error("Run completed although its context was canceled")
	}
}

func TestLoneCarriageReturnsAreReported(t *testing.T) {
	_, err := read(strings.NewReader("task,time,cpu_used,cpu_limit\ra,0,1,4\ra,600,2,4\r"))
	if err == nil || !strings.Contains(err.Error(), "carriage return") {
		t.Errorf("got %v, want an error that names the line ends", err)
	}
}
