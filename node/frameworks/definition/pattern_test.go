package definition

import (
	"errors"
	"regexp"
	"strings"
	"testing"
)

func TestPatternMatchesWholeValuesWithLookarounds(t *testing.T) {
	for _, c := range []struct{ expr, matches, others string }{
		{`rack-[1-3]|x`, "rack-1 x", "rack-4 rack-11 xx"},
		{`^(?!.*(gpu|db)).*$`, "web1", "gpu1 my-db"},
		{`((?!prod).)*`, "pro test", "prod a-prod-b"},
		{`(?=.*a)(?=.*b).{2}`, "ab ba", "aa abb"},
		{`.*(?<!\.test)`, "a.prod test", "a.test"},
		{`\w+(?<=a|bc)-1`, "xa-1 bc-1", "c-1"},
		{`(?i)(?!a).`, "b", "a A"},
		{`(?=a(?!b)).*`, "a ac", "ab b"},
		{`[(?!]+\(?=\Q(?=\E`, "(!=(?=", "a"},
	} {
		p, err := CompilePattern(c.expr)
		if err != nil {
			t.Fatal(err)
		}
		for want, values := range map[bool]string{true: c.matches, false: c.others} {
			for value := range strings.FieldsSeq(values) {
				if got, err := p.Match(value); got != want || err != nil {
					t.Errorf("pattern %s: Match(%q) = %v, %v; want %v", c.expr, value, got, err, want)
				}
			}
		}
	}
}

func TestPatternCostIsLimited(t *testing.T) {
	text := strings.Repeat("a", 200)
	for expr, want := range map[string]error{
		`(?=(a*)*(a|aa)*b).*`: nil, // exponential with backtracking
		strings.Repeat(`((?=`, 8) + `.*b` + strings.Repeat(`b).|.)*`, 8) + "b": ErrPatternTooSlow,
	} {
		p, err := CompilePattern(expr)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := p.Match(text); got || !errors.Is(err, want) {
			t.Errorf("%s: got %v, %v; want the error %v", expr, got, err, want)
		}
	}
	for _, expr := range []string{`(a)\1`, `a)|(b`, `(?!a`, strings.Repeat(`a{1000}`, 100)} {
		if _, err := CompilePattern(expr); err == nil {
			t.Errorf("CompilePattern(%.40s) succeeded, want an error", expr)
		}
	}
}

// FuzzPattern checks that Match agrees with package regexp, and that wrapping the pattern in a negative lookahead
// inverts the result.
func FuzzPattern(f *testing.F) {
	f.Add(`(?i)node-\d+\b.*`, "Node-12.x")
	f.Add(`(|a)*[^]\n]$`, "aab")
	f.Add(`(?<!a)(?=b)b`, "b")
	f.Fuzz(func(t *testing.T, expr, value string) {
		p, err := CompilePattern(expr)
		if err != nil {
			return
		}
		got, err := p.Match(value)
		reference, unsupported := regexp.Compile(`^(?:` + expr + `)$`)
		if err != nil || unsupported != nil || strings.Contains(expr, "<_") {
			return
		}
		if got != reference.MatchString(value) {
			t.Fatalf("pattern %q: Match(%q) = %v, which differs from package regexp", expr, value, got)
		}
		if negated, err := CompilePattern(`(?!(?:` + expr + `)$)(?s:.*)`); err == nil {
			if opposite, err := negated.Match(value); err == nil && opposite == got {
				t.Fatalf("pattern %q and its negation both match %q with result %v, want opposite results",
					expr, value, got)
			}
		}
	})
}

func TestPatternsThatAreSlowToParseAreRejected(t *testing.T) {
	for expr, valid := range map[string]bool{
		`(?i)[а-я]+-\pL`: true, `[B-\x{1E942}]`: true, `(?i)shop-東京`: true, "(?i)" + strings.Repeat(`[a-z]-\d`, 500): true,
		`(?si:[B-\x{1E942}])`: false, "(?i)[B-\U0001E942]": false,
		"(?i)" + strings.Repeat(`[B-\777]`, 200): false, strings.Repeat(`\pL\PL`, 101): false, `(?i)[一-龥]+`: true,
	} {
		if _, err := CompilePattern(expr); (err == nil) != valid {
			t.Errorf("%.40s: got %v, want valid: %v", expr, err, valid)
		}
	}
}

func TestParsingBudgetCoversAWholeDefinition(t *testing.T) {
	c := Constraint{"hostname", "LIKE", strings.Repeat(`\pL`, 150)}
	a := &App{Constraints: []Constraint{c, c}}
	if err := a.Validate(); err == nil || !strings.Contains(err.Error(), "expressions are too large") {
		t.Errorf("got %v", err)
	}
}

func TestLongClassesCountTowardPatternLimits(t *testing.T) {
	long := Constraint{"hostname", "LIKE", "[" + strings.Repeat("a", 45_000) + "]"}
	a := &App{Constraints: []Constraint{long}}
	if _, size := a.PatternCost(); size < 45_000 || a.slowToParse() {
		t.Errorf("one expression: got the size %d, rejected: %v", size, a.slowToParse())
	}
	if a.Constraints = []Constraint{long, long, long, long, long}; !a.slowToParse() {
		t.Error("five expressions are accepted")
	}
}
