package compose

import (
	"fmt"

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
		return substitute(text, variables)
	}
}
