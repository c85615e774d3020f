package grep

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// checkAgainstRegexp compares Lines with matching each line separately.
func checkAgainstRegexp(t *testing.T, pattern string, block []byte) {
	t.Helper()
	m, err := Compile(pattern)
	if err != nil {
		return
	}

	var got, want []string
	for start, end := range m.Lines(block) {
		got = append(got, string(block[start:end]))
	}
	expression := regexp.MustCompile(pattern)
	for line := range bytes.Lines(block) {
		if expression.Match(bytes.TrimSuffix(line, []byte("\n"))) {
			want = append(want, string(line))
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("%q in %q: got %q, want %q", pattern, block, got, want)
	}
}

func TestRandomPatternsMatchTheSameLinesAsRegexp(t *testing.T) {
	tokens := strings.Fields(`a b ab K k s é É * + ? | | ( ) (?i) (?-i) [ab] [^a] [a\n] . ^ $ \b \n {2} \x{fffd} @`)
	characters := []string{"a", "a", "b", "A", "k", "K", "\u212a", "s", "ſ", "é", "É", "\n", "\n", "\xff", "`", "*", " "}
	random := rand.New(rand.NewPCG(1, 2))
	join := func(from []string, most int) (text string) {
		for range random.IntN(most) {
			text += from[random.IntN(len(from))]
		}
		return text
	}

	for range 30_000 {
		checkAgainstRegexp(t, join(tokens, 8), []byte(join(characters, 60)))
	}
}

func FuzzLines(f *testing.F) {
	f.Add(`(?i)error|status=5..`, []byte("an ERROR\nstatus=200\n\nſtatus=503"))
	f.Add(`a\nb|^$`, []byte("a\nb\n\n"))
	f.Fuzz(checkAgainstRegexp)
}

func TestCommonPatternsAreSearchedAsLiterals(t *testing.T) {
	for pattern, want := range map[string]string{
		`timeout`:              "timeout",
		`(?i)Error`:            "error",
		`error|warn|code=5..`:  "code=5 error warn",
		`status=(404|50[23])`:  "status=404 status=502 status=503",
		`^\d+ GET /api/\w+ ok`: " GET /api/",
		`\d+`:                  "",
		`error|`:               "",
	} {
		m, err := Compile(pattern)
		if err != nil {
			t.Fatal(err)
		}
		if got := string(bytes.Join(m.literals, []byte(" "))); got != want {
			t.Errorf("%s: got the literals %q, want %q", pattern, got, want)
		}
	}
}

func TestSlowPatternsAreRejected(t *testing.T) {
	for pattern, want := range map[string]string{
		strings.Repeat("a", maxPatternSize+1): "too long", `(ab){600}`: "too complex", `(`: "missing closing",
	} {
		if _, err := Compile(pattern); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.20s: got %v, want %q", pattern, err, want)
		}
	}
}

func BenchmarkLines(b *testing.B) {
	var block []byte
	for i := 0; len(block) < 256<<10; i++ {
		block = fmt.Appendf(block, "2027-01-09T10:%02d:07Z level=info method=GET path=/orders/%d status=200 took=%dms\n",
			i%60, i*7919, i%500)
	}

	for _, pattern := range []string{`timeout`, `(?i)error`, `error|warn|status=5..`, `status=200`, `\d{12}`} {
		m, err := Compile(pattern)
		if err != nil {
			b.Fatal(err)
		}
		b.Run(pattern, func(b *testing.B) {
			b.SetBytes(int64(len(block)))
			for b.Loop() {
				for range m.Lines(block) {
				}
			}
		})
	}
}
