package compose

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/template"
)

// maxExpandedText is the maximum total size of a project's strings, in bytes.
const maxExpandedText = 32 << 20

var errTooMuchText = fmt.Errorf("with its aliases expanded, the project has more than %d MB of text", maxExpandedText>>20)

// limitExpandedText counts strings during interpolation. Aliases share their memory, so limitMemory misses them.
func limitExpandedText(o *loader.Options) {
	if o.Interpolate == nil {
		return
	}
	substitute, total := o.Interpolate.Substitute, 0
	o.Interpolate.Substitute = func(text string, variables template.Mapping) (string, error) {
		if total > maxExpandedText {
			return text, nil // compose-go continues after the error, and would repeat it for each string
		}
		if total += len(text); total > maxExpandedText {
			return "", errTooMuchText
		}
		if err := checkSubstitutionDepth(text); err != nil {
			return "", err
		}
		return substitute(text, variables)
	}
}

// maxSubstitutionDepth limits the substitutions with an operator, such as ${A:-b}, in one line. Whether they are nested
// or consecutive, compose-go recurses for each of them, and scans the rest of the line again.
const maxSubstitutionDepth = 256

var substitutionWithOperator = regexp.MustCompile(`\$\{\w+:?[-+?]`)

func checkSubstitutionDepth(text string) error {
	for line := range strings.Lines(text) {
		unescaped := strings.ReplaceAll(line, "$$", "")
		if len(substitutionWithOperator.FindAllStringIndex(unescaped, maxSubstitutionDepth+1)) > maxSubstitutionDepth {
			return fmt.Errorf("the line that starts with %.40q has more than %d nested or consecutive substitutions",
				line, maxSubstitutionDepth)
		}
	}
	return nil
}
