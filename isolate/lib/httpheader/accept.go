package httpheader

import (
	"mime"
	"strconv"
	"strings"
)

// Quality returns the weight that the lines of an Accept or Accept-Encoding header give to a media type or encoding
// (RFC 9110, 12.4.2). Zero means not acceptable. names lists the type and then the wildcards that cover it, and the first
// of them that the header has decides.
func Quality(lines []string, names ...string) float64 {
	weights := map[string]float64{}
	for entry := range strings.SplitSeq(strings.Join(lines, ","), ",") {
		name, params, err := mime.ParseMediaType(entry)
		if err != nil {
			continue
		}
		weights[name] = 1
		if q, err := strconv.ParseFloat(params["q"], 64); err == nil {
			weights[name] = q
		}
	}

	for _, name := range names {
		if q, ok := weights[name]; ok {
			return q
		}
	}
	return 0
}

// Accepts reports whether Quality is positive.
func Accepts(lines []string, names ...string) bool { return Quality(lines, names...) > 0 }
