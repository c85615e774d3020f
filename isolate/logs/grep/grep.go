package grep

import (
	"bytes"
	"errors"
	"iter"
	"regexp"
	"regexp/syntax"
)

// maxPatternSize is in bytes, and in compiled instructions. The time to match a byte grows with the program's size.
const maxPatternSize = 1000

// Matcher is a compiled pattern. It is safe for concurrent use.
type Matcher struct {
	expression *regexp.Regexp
	literals   [][]byte // each matching line has one of them; nil if the pattern requires no text
	folded     bool     // the literals apply to the text after foldASCII
	exact      bool     // a line that has a literal matches
}

// Compile compiles a pattern in the syntax of package regexp. It rejects a pattern that would be slow to match.
func Compile(pattern string) (*Matcher, error) {
	if len(pattern) > maxPatternSize {
		return nil, errors.New("the pattern is too long")
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return nil, err
	}
	parsed = parsed.Simplify()
	if program, err := syntax.Compile(parsed); err != nil || len(program.Inst) > maxPatternSize {
		return nil, errors.New("the pattern is too complex")
	}
	expression, err := regexp.Compile(pattern)
	if err != nil {
		return nil, err
	}

	m := &Matcher{expression: expression, folded: ignoresCase(parsed)}
	if required := (extractor{m.folded}).extract(parsed); required.shortest() > 0 {
		m.exact = required.exact && !m.folded
		for _, text := range required.texts {
			m.literals = append(m.literals, []byte(text))
		}
	}
	return m, nil
}

// Match reports whether a line, without its newline, matches.
func (m *Matcher) Match(line []byte) bool { return m.expression.Match(line) }

// Lines iterates over the matching lines of a block. Each line is block[start:end], and includes its newline. The last
// line of the block needs none.
func (m *Matcher) Lines(block []byte) iter.Seq2[int, int] {
	return func(yield func(start, end int) bool) {
		candidates := m.newScanner(block)
		defer candidates.release()

		for from := 0; from < len(block); {
			at := candidates.next(from)
			if at == len(block) {
				return
			}

			start := from + bytes.LastIndexByte(block[from:at], '\n') + 1
			rest, _, _ := bytes.Cut(block[at:], []byte("\n"))
			textEnd := at + len(rest)
			from = min(textEnd+1, len(block))
			if (m.exact || m.Match(block[start:textEnd])) && !yield(start, from) {
				return
			}
		}
	}
}
