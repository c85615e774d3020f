package simulation

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/services"
)

var (
	histories = flag.Int("histories", 500, "number of random histories")
	scoped    = flag.Int("volume-histories", 112, "number of histories in TestScopeHistories, over all kinds and scopes")
	firstSeed = flag.Uint64("first-seed", 0, "seed of the first history")
	length    = flag.Int("length", 9, "a history has 3 moves, and a random number below this of further ones")
	keepGoing = flag.Int("keep-going", 0, "do not stop at a failure, and shrink this many failures of each kind (-1: none)")
	skipOps   = flag.String("skip-ops", "", "comma-separated operations to leave out of the histories")
	saveTo    = flag.String("save", "", "directory in which to save shrunk scenarios")
	recordTo  = flag.String("record", "", "directory for the trace of each history, to compare two versions with diff -rw")
	traced    = flag.Bool("trace-scenarios", false, "print every message and stored entry of the replayed scenarios")
)

func TestMain(m *testing.M) {
	// Collect garbage less often. Each simulation allocates a few megabytes and retains nothing, so the default setting
	// would run the collector almost continuously.
	debug.SetGCPercent(1600)
	os.Exit(m.Run())
}

func TestRandomHistories_Long(t *testing.T) { playHistories(t, *histories, generate) }

func TestDataHistories(t *testing.T) { playHistories(t, *histories/5, generateData) }

func TestRewindHistories(t *testing.T) { playHistories(t, *histories/5, generateRewind) }

func TestStandbyHistories(t *testing.T) { playHistories(t, *histories/10, generateStandby) }

func TestProjectHistories(t *testing.T) { playHistories(t, *histories/10, generateProject) }

func playHistories(t *testing.T, count int, generate func(uint64) scenario) {
	playEachSeed(t, seedRange(count), generate)
}

func seedRange(count int) (seeds []uint64) {
	for i := range uint64(count) {
		seeds = append(seeds, *firstSeed+i)
	}
	return seeds
}

func playEachSeed(t *testing.T, seeds []uint64, generate func(uint64) scenario) {
	t.Parallel()
	counts := map[string]int{}
	for _, seed := range seeds {
		sc := history(generate, seed)
		found := playAndRecord(t, sc)
		if found == nil {
			continue
		}
		if counts[found.kind()]++; counts[found.kind()] <= max(*keepGoing, 1) && *keepGoing >= 0 {
			reportFailure(t, sc, found)
		} else if *keepGoing < 0 {
			t.Errorf("seed %d: %v", sc.seed, found)
		}
		if *keepGoing == 0 {
			return
		}
	}
	t.Logf("ran %d simulations, starting at seed %d", len(seeds), *firstSeed)
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%5d histories: %s", counts[kind], kind)
	}
}

func playAndRecord(t *testing.T, sc scenario) *violation {
	if *recordTo == "" {
		return play(sc, nil)
	}
	var trace bytes.Buffer
	found := play(sc, &trace)
	if err := os.WriteFile(filepath.Join(*recordTo, fmt.Sprint(t.Name(), "-", sc.seed)), trace.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
	return found
}

func history(generate func(uint64) scenario, seed uint64) scenario {
	sc := withSettingsOfSeed(generate(seed))
	skipped := strings.Split(*skipOps, ",")
	sc.steps = slices.DeleteFunc(sc.steps, func(s step) bool { return slices.Contains(skipped, s.op) })
	return sc
}

// otherSettings lists the settings that half of the random histories have. The others have the default ones.
var otherSettings = [][]string{
	{"unsecured"}, {"empty-start"}, {"no-oversubscription", "unsecured"}, {"no-oversubscription", "empty-start"},
}

func withSettingsOfSeed(sc scenario) scenario {
	if sc.seed%2 == 0 {
		sc.settings = slices.Concat(sc.settings, otherSettings[sc.seed/2%uint64(len(otherSettings))])
	}
	return sc
}

// reportFailure shrinks a failing scenario and prints it.
func reportFailure(t *testing.T, sc scenario, found *violation) {
	sc = shrink(sc, func(smaller scenario) bool {
		v := play(smaller, nil)
		if v == nil || v.kind() != found.kind() {
			return false
		}
		found = v
		return true
	})
	summary, _, _ := strings.Cut(found.Error(), "\n")
	text := fmt.Sprintf("# %s\n%v", summary, sc)
	t.Errorf("seed %d: %v\nSave this scenario in testdata to replay it:\n%s", sc.seed, found, text)
	if *saveTo != "" {
		name := filepath.Join(*saveTo, fmt.Sprintf("%s-%d.txt", found.invariant, sc.seed))
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Error(err)
		}
	}
}

// TestScenarios replays saved scenarios that failed in the past, as regression tests.
func TestScenarios(t *testing.T) {
	for _, name := range must(filepath.Glob("testdata/*.txt")) {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".txt"), func(t *testing.T) {
			sc, err := parseScenario(string(must(os.ReadFile(name))))
			if err != nil {
				t.Fatal(err)
			}
			var trace io.Writer
			if *traced {
				trace = os.Stdout
			}
			if v := play(sc, trace); v != nil {
				t.Error(v)
			}
		})
	}
}

// TestSameSeedGivesSameHistory checks that the simulation and the schedulers are deterministic. In particular, map
// iteration order must not affect their calls or stored entries.
func TestSameSeedGivesSameHistory(t *testing.T) {
	for i := range uint64(*histories / 20) {
		seed := *firstSeed + i
		var first, second strings.Builder
		kinds := []func(uint64) scenario{
			generate, generateData, generateRollouts, generateStandby, generateProject,
			generateUpgrade, generateWorkers, generateReplacement, generateInputs, generateWaits, generateInstants,
			generateReleases,
		}
		sc := history(kinds[int(i)%len(kinds)], seed)
		play(sc, &first)
		play(must(parseScenario(sc.String())), &second)
		a, b := strings.Split(first.String(), "\n"), strings.Split(second.String(), "\n")
		for n := range min(len(a), len(b)) {
			if a[n] != b[n] {
				t.Fatalf("seed %d: the traces differ at line %d:\n%s\n%s", seed, n+1, a[n], b[n])
			}
		}
	}
}

func TestShrinkKeepsOnlyWhatFails(t *testing.T) {
	sc := must(parseScenario(`cluster 7 no-root
		wait 1s
		try {"id":"/a","instances":3,"labels":{"a":"b","c":"d"},"cmd":"serve"}
		elect
		restart /a
		wait 2s`))
	got := shrink(sc, func(sc scenario) bool {
		return strings.Contains(sc.String(), `"c":"d"`) &&
			slices.ContainsFunc(sc.steps, func(s step) bool { return s.op == "restart" })
	})
	if want := "cluster 7\nrun {\"labels\":{\"c\":\"d\"}}\nrestart /a\n"; got.String() != want {
		t.Errorf("got\n%vwant\n%s", got, want)
	}
}

func TestEveryFieldIsGenerated(t *testing.T) {
	generated := map[string]bool{}
	var collect func(any)
	collect = func(value any) {
		switch value := value.(type) {
		case object:
			for key, v := range value {
				generated[key] = true
				collect(v)
			}
		case []any:
			for _, v := range value {
				collect(v)
			}
		}
	}
	for seed := range uint64(3000) {
		for _, s := range slices.Concat(generate(seed).steps, generateRollouts(seed).steps, generateStandby(seed).steps) {
			if s.body != "" {
				var value any
				mustDecode(s.body, &value)
				collect(value)
			}
		}
	}
	setByScheduler := []string{"version", "versionInfo", "resolvedVersion"}
	var visit func(path string, of reflect.Type)
	visit = func(path string, of reflect.Type) {
		switch of.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Map:
			visit(path, of.Elem())
		case reflect.Struct:
			for field := range of.Fields() {
				name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
				if name == "" || name == "-" || slices.Contains(setByScheduler, name) {
					continue
				}
				if !generated[name] {
					t.Errorf("no simulation sets the field %s.%s: add it to fields_test.go", path, name)
				}
				visit(path+"."+name, field.Type)
			}
		}
	}
	for _, v := range []any{definition.App{}, definition.PodForm{}, services.Group{}, jobs.Job{}, jobs.Schedule{}} {
		visit(reflect.TypeOf(v).String(), reflect.TypeOf(v))
	}
}
