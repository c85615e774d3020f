package grep

import (
	"math"
	"regexp/syntax"
	"slices"
	"unicode"
	"unicode/utf8"
)

// Each literal costs one pass over the text, so their number is limited.
const (
	maxClassSize    = 4
	maxCombinations = 16
	maxAlternatives = 64
)

// literalSet holds texts of which each match of an expression contains at least one.
type literalSet struct {
	texts []string
	exact bool // the expression matches these texts and nothing else
}

// anyText is the literalSet of an expression that requires no text.
var anyText = literalSet{texts: []string{""}}

// shortest returns the length of the shortest text. The set is useless for a search if that is 0.
func (s literalSet) shortest() int {
	least := math.MaxInt
	for _, text := range s.texts {
		least = min(least, len(text))
	}
	return least
}

// better returns the set that probably has fewer occurrences, as an inexact one.
func better(a, b literalSet) literalSet {
	if b.shortest() > a.shortest() {
		a = b
	}
	return literalSet{texts: a.texts}
}

func ignoresCase(re *syntax.Regexp) bool {
	return (re.Op == syntax.OpLiteral && re.Flags&syntax.FoldCase != 0) || slices.ContainsFunc(re.Sub, ignoresCase)
}

// extractor derives a literalSet from a simplified expression.
type extractor struct {
	folded bool // apply foldASCII to the texts
}

func (e extractor) extract(re *syntax.Regexp) literalSet {
	switch re.Op {
	case syntax.OpEmptyMatch:
		return literalSet{texts: []string{""}, exact: true}
	case syntax.OpLiteral:
		return e.fromLiteral(re)
	case syntax.OpCharClass:
		return e.fromClass(re.Rune)
	case syntax.OpCapture:
		return e.extract(re.Sub[0])
	case syntax.OpPlus:
		return literalSet{texts: e.extract(re.Sub[0]).texts}
	case syntax.OpConcat:
		return concatenate(e.extractAll(re.Sub))
	case syntax.OpAlternate:
		return unite(e.extractAll(re.Sub))
	}
	return anyText
}

func (e extractor) extractAll(expressions []*syntax.Regexp) (sets []literalSet) {
	for _, re := range expressions {
		sets = append(sets, e.extract(re))
	}
	return sets
}

func (e extractor) fromLiteral(re *syntax.Regexp) literalSet {
	var characters []literalSet
	for _, r := range re.Rune {
		cases := []rune{r}
		if re.Flags&syntax.FoldCase != 0 {
			for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
				cases = append(cases, other)
			}
		}
		characters = append(characters, e.fromRunes(cases))
	}
	return concatenate(characters)
}

// fromClass takes the first and last rune of each range.
func (e extractor) fromClass(ranges []rune) literalSet {
	var runes []rune
	for bounds := range slices.Chunk(ranges, 2) {
		for r := bounds[0]; r <= bounds[1]; r++ {
			if len(runes) == maxClassSize {
				return anyText
			}
			runes = append(runes, r)
		}
	}
	return e.fromRunes(runes)
}

// fromRunes returns the set for a choice of one character.
func (e extractor) fromRunes(runes []rune) literalSet {
	var choices []literalSet
	for _, r := range runes {
		// No line contains a newline, and RuneError also matches each byte of invalid UTF-8.
		if r == '\n' || r == utf8.RuneError || !utf8.ValidRune(r) {
			return anyText
		}

		text := utf8.AppendRune(nil, r)
		if e.folded {
			foldASCII(text, text)
		}
		choices = append(choices, literalSet{texts: []string{string(text)}, exact: true})
	}
	return unite(choices)
}

func unite(alternatives []literalSet) literalSet {
	all := literalSet{exact: true}
	for _, s := range alternatives {
		all.texts = append(all.texts, s.texts...)
		all.exact = all.exact && s.exact
	}
	slices.Sort(all.texts)
	all.texts = slices.Compact(all.texts)
	if len(all.texts) == 0 || len(all.texts) > maxAlternatives {
		return anyText
	}
	return all
}

// concatenate combines each run of exact parts, and returns the best run or other part.
func concatenate(parts []literalSet) literalSet {
	best := anyText
	run := []string{""}
	exact := true
	for _, part := range parts {
		if part.exact && len(run)*len(part.texts) <= maxCombinations {
			run = combine(run, part.texts)
			continue
		}

		exact = false
		best = better(better(best, literalSet{texts: run}), part)
		run = []string{""}
		if part.exact {
			run = part.texts
		}
	}
	if exact {
		return literalSet{texts: run, exact: true}
	}
	return better(best, literalSet{texts: run})
}

func combine(heads, tails []string) (all []string) {
	for _, head := range heads {
		for _, tail := range tails {
			all = append(all, head+tail)
		}
	}
	return all
}
