package definition

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
)

// Pattern is the compiled regular expression of a LIKE or UNLIKE constraint. It is safe for concurrent use.
//
// The syntax is that of package regexp plus Java's lookahead and lookbehind, which Marathon users rely on to exclude
// hosts. Libraries that support lookarounds use backtracking, which can take exponential time. They can be stopped only
// by a wall-clock timeout, which would make placement nondeterministic. Pattern instead runs each instruction at most
// once per text position, and limits the number of steps.
type Pattern struct {
	prog       *syntax.Prog
	assertions map[int]assertion // lookarounds, keyed by the index of their placeholder capture group
}

// assertion is a lookahead or a lookbehind.
type assertion struct {
	prog            *syntax.Prog
	behind, negated bool
}

const (
	maxPatternSize = 50_000    // in compiled instructions; enough for an alternation of 1,000 host names
	maxMatchSteps  = 1_000_000 // some milliseconds
	maxClassCost   = 100_000   // for a whole definition; some milliseconds; see classCost
)

// ErrPatternTooSlow is returned by Match when it exceeds its step limit.
var ErrPatternTooSlow = errors.New("regular expression is too expensive to match")

// lookarounds maps each lookaround operator to a capture group name. Before a pattern is parsed, each operator is
// replaced by a group with that name.
var lookarounds = map[string]string{"(?=": "_ahead", "(?!": "_notahead", "(?<=": "_behind", "(?<!": "_notbehind"}

// patternToken matches lookaround operators. It also matches quoted text, escapes and character classes, so that an
// operator inside one of these is skipped as literal text.
var patternToken = regexp.MustCompile(`(?s)\\Q.*?(\\E|$)|\\.|\[\^?\]?(\[:\^?[a-z]+:\]|\\.|[^\]])*\]|\(\?<?[=!]`)

// CompilePattern compiles a regular expression that must match a whole value.
func CompilePattern(expr string) (*Pattern, error) {
	tree, err := parsePattern(expr)
	if err != nil {
		return nil, err
	}
	p := &Pattern{assertions: map[int]assertion{}}
	if p.prog, err = p.compile(tree); err != nil {
		return nil, fmt.Errorf("invalid regular expression %s: %w", quote(expr), err)
	}
	return p, nil
}

// parsePattern validates a regular expression. It is much cheaper than compiling, which expands repetitions.
func parsePattern(expr string) (*syntax.Regexp, error) {
	tooLarge := fmt.Errorf("regular expression %s is too large", quote(expr))
	if len(expr) > maxPatternSize {
		return nil, tooLarge
	}
	if classCost(expr) > maxClassCost {
		return nil, fmt.Errorf(`%w: use fewer \p classes, and no wide non-ASCII ranges with (?i)`, tooLarge)
	}
	tree, err := syntax.Parse(patternToken.ReplaceAllStringFunc(expr, func(token string) string {
		if name := lookarounds[token]; name != "" {
			return "(?P<" + name + ">"
		}
		return token
	}), syntax.Perl)
	if invalid, ok := errors.AsType[*syntax.Error](err); ok {
		err = errors.New(invalid.Code.String()) // the original error would quote the rewritten expression
	}
	if err == nil && expandedSize(tree) > maxPatternSize {
		return nil, tooLarge
	}
	if err != nil {
		return nil, fmt.Errorf("invalid regular expression %s: %w", quote(expr), err)
	}
	return tree, nil
}

// expandedSize estimates the number of instructions that an expression compiles to.
func expandedSize(re *syntax.Regexp) int {
	size := 1
	if re.Op == syntax.OpLiteral {
		size = len(re.Rune)
	}
	for _, sub := range re.Sub {
		size += expandedSize(sub)
	}
	if re.Op == syntax.OpRepeat {
		size *= max(re.Min, re.Max, 1)
	}
	return size
}

func (p *Pattern) compile(re *syntax.Regexp) (*syntax.Prog, error) {
	if err := p.extractAssertions(re); err != nil {
		return nil, err
	}
	return syntax.Compile(re.Simplify())
}

// extractAssertions compiles the content of each lookaround separately and leaves an empty group in its place.
func (p *Pattern) extractAssertions(re *syntax.Regexp) error {
	for operator, name := range lookarounds {
		if re.Op != syntax.OpCapture || re.Name != name {
			continue
		}
		prog, err := p.compile(re.Sub[0])
		p.assertions[re.Cap] = assertion{prog, strings.Contains(operator, "<"), strings.Contains(operator, "!")}
		re.Sub = []*syntax.Regexp{{Op: syntax.OpEmptyMatch}}
		return err
	}
	for _, sub := range re.Sub {
		if err := p.extractAssertions(sub); err != nil {
			return err
		}
	}
	return nil
}

// Match reports whether the pattern matches the whole value. The only error is ErrPatternTooSlow, in which case the
// value satisfies neither LIKE nor UNLIKE.
func (p *Pattern) Match(value string) (bool, error) {
	m := matcher{Pattern: p, text: []rune(value)}
	matched := m.run(p.prog, 0, 0, len(m.text), len(m.text))
	if m.steps > maxMatchSteps {
		return false, ErrPatternTooSlow
	}
	return matched, nil
}

type matcher struct {
	*Pattern
	text  []rune
	steps int
}

// run reports whether prog matches a substring of the text. The match must start between minStart and maxStart, and
// must end between minEnd and maxEnd. All threads of the automaton advance together, one position at a time.
func (m *matcher) run(prog *syntax.Prog, minStart, maxStart, minEnd, maxEnd int) bool {
	m.steps += len(prog.Inst) / 8
	const small = 64              // up to this many instructions need no allocation
	visited := make([]int, small) // the last position at which each instruction ran, plus 1
	if len(prog.Inst) > small {
		visited = make([]int, len(prog.Inst))
	}
	threads, next := make([]uint32, 0, small), make([]uint32, 0, small)
	for pos := minStart; pos <= maxEnd && (pos <= maxStart || len(threads) > 0); pos++ {
		if pos <= maxStart {
			threads = append(threads, uint32(prog.Start))
		}
		for len(threads) > 0 {
			if m.steps++; m.steps > maxMatchSteps {
				return false
			}
			pc := threads[len(threads)-1]
			if threads = threads[:len(threads)-1]; visited[pc] == pos+1 {
				continue
			}
			visited[pc] = pos + 1
			switch inst := &prog.Inst[pc]; inst.Op {
			case syntax.InstMatch:
				if pos >= minEnd {
					return true
				}
			case syntax.InstAlt, syntax.InstAltMatch:
				threads = append(threads, inst.Out, inst.Arg)
			case syntax.InstNop, syntax.InstCapture, syntax.InstEmptyWidth:
				if m.holds(inst, pos) {
					threads = append(threads, inst.Out)
				}
			case syntax.InstRune, syntax.InstRune1, syntax.InstRuneAny, syntax.InstRuneAnyNotNL:
				if pos < len(m.text) && inst.MatchRune(m.text[pos]) {
					next = append(next, inst.Out)
				}
			}
		}
		threads, next = next, threads
	}
	return false
}

// holds reports whether a zero-width instruction, such as an anchor or a lookaround, matches at pos.
func (m *matcher) holds(inst *syntax.Inst, pos int) bool {
	if inst.Op == syntax.InstEmptyWidth {
		return inst.MatchEmptyWidth(m.runeAt(pos-1), m.runeAt(pos))
	}
	a, ok := m.assertions[int(inst.Arg/2)]
	switch {
	case !ok || inst.Op != syntax.InstCapture || inst.Arg%2 == 1: // an odd Arg marks the end of a capture group
		return true
	case a.behind:
		return m.run(a.prog, 0, pos, pos, pos) != a.negated
	}
	return m.run(a.prog, pos, pos, pos, len(m.text)) != a.negated
}

// runeAt returns the rune at a position, or -1 if the position is outside the text.
func (m *matcher) runeAt(pos int) rune {
	if pos < 0 || pos >= len(m.text) {
		return -1
	}
	return m.text[pos]
}
