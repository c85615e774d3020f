package mesos

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	sizeunits "github.com/docker/go-units"
)

// sizeSyntax splits a size into its number and unit. Only the unit goes to the library, which would accept NaN and
// overflow silently.
var sizeSyntax = regexp.MustCompile(`^\+?(\d+\.?\d*|\.\d+)[\s\pZ]*([A-Za-z]*)$`)

// ParseBytes parses a size such as 64MB, "64 MB", 64m or 1.5GiB, and returns it in bytes. All units are powers of 1024,
// as in Mesos. A number without a unit is rejected, except for 0.
func ParseBytes(text string) (int64, error) {
	m := sizeSyntax.FindStringSubmatch(strings.TrimSpace(text))
	if m == nil {
		return 0, fmt.Errorf("%q is not a size, such as 64MB", text)
	}
	number, unit := m[1], m[2]

	scale, err := sizeunits.RAMInBytes("1" + unit)
	if err != nil {
		return 0, fmt.Errorf("%q is not a size in B, KB, MB, GB or TB, such as 64MB", text)
	}
	x, err := strconv.ParseFloat(number, 64)
	size := math.Round(x * float64(scale))
	switch {
	case err != nil || size >= math.MaxInt64:
		return 0, fmt.Errorf("size %q is too large", text)
	case unit == "" && x != 0:
		return 0, fmt.Errorf("a size needs a unit, such as %sMB", number)
	}
	return int64(size), nil
}
