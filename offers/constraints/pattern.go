package constraints

import (
	"cmp"
	"errors"
	"math"
	"muster/offers/mesos"
	"regexp"
	"regexp/syntax"
)

// PatternLimits limits the size of regular expressions in constraints. The limits are needed because frameworks supply
// the patterns, and the leader evaluates them on the single goroutine that makes all decisions. The limits are the same
// as in Mesos. Sizes are computed as in RE2, where an instruction takes 8 bytes.
type PatternLimits struct {
	ProgramSize int // maximum instructions in the compiled program; each range in a class counts as one [100]
	Memory      int // maximum bytes of the compiled program, and of the pattern text [4096]
}

// Unlimited disables the limits. Use it for constraints that have already been validated.
var Unlimited = PatternLimits{ProgramSize: math.MaxInt, Memory: math.MaxInt}

const instructionBytes = 8

// compile compiles a pattern so that it matches only whole values. Go's regexp package has the same syntax as RE2. Its
// programs operate on runes instead of bytes, so they are never larger than RE2's programs.
func (l PatternLimits) compile(pattern string) (*regexp.Regexp, error) {
	l = PatternLimits{ProgramSize: cmp.Or(l.ProgramSize, 100), Memory: cmp.Or(l.Memory, 4096)}
	if len(pattern) > l.Memory {
		return nil, compileError(pattern, "pattern too large - compile failed")
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		if e := (*syntax.Error)(nil); errors.As(err, &e) {
			return nil, compileError(pattern, e.Code.String()+": "+e.Expr)
		}
		return nil, compileError(pattern, err.Error())
	}
	// Check the estimated size before compiling, because nested repetitions expand to a very large program.
	if err := l.checkSize(pattern, instructions(parsed)); err != nil {
		return nil, err
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return nil, compileError(pattern, err.Error())
	}
	size := 0
	for i := range program.Inst {
		size += max(1, len(program.Inst[i].Rune)/2)
	}
	if err := l.checkSize(pattern, size); err != nil {
		return nil, err
	}
	// Add the anchors to the parsed pattern and not to the source text, which may end in an unterminated \Q.
	whole, err := regexp.Compile(`\A(?:` + parsed.String() + `)\z`)
	if err != nil {
		return nil, compileError(pattern, err.Error())
	}
	return whole, nil
}

// checkSize returns an error if a program's size exceeds the limits.
func (l PatternLimits) checkSize(pattern string, size int) error {
	switch {
	case size > l.Memory/instructionBytes:
		return compileError(pattern, "pattern too large - compile failed")
	case size > l.ProgramSize:
		return mesos.Errorf("Regex '%s' is too complex: program size of %d is larger than maximum of %d allowed", pattern, size, l.ProgramSize)
	}
	return nil
}

func compileError(pattern, why string) error {
	return mesos.Errorf("Failed to construct regex from pattern '%.200s': %s", pattern, why)
}

// instructions estimates the number of instructions that an expression compiles to. The estimate may be slightly low.
func instructions(re *syntax.Regexp) int {
	n := 0
	switch re.Op {
	case syntax.OpLiteral:
		n = len(re.Rune)
	case syntax.OpCharClass:
		n = max(1, len(re.Rune)/2)
	case syntax.OpRepeat:
		return max(re.Min, re.Max, 1) * instructions(re.Sub[0])
	case syntax.OpCapture:
		n = 2
	case syntax.OpStar, syntax.OpPlus, syntax.OpQuest, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		n = 1
	}
	for _, sub := range re.Sub {
		n += instructions(sub)
	}
	return n
}
