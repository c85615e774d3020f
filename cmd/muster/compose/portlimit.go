package compose

import (
	"fmt"
	"maps"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/tree"
)

// maxPortRange is the maximum number of container ports in one entry of a service's ports.
const maxPortRange = 4096

// limitPortRanges checks port ranges during interpolation, because compose-go takes seconds to expand a large one.
func limitPortRanges(o *loader.Options) {
	if o.Interpolate == nil { // compose-go also applies the options when it only locates the files
		return
	}
	casts := maps.Clone(o.Interpolate.TypeCastMapping)
	casts[tree.NewPath("services", tree.PathMatchAll, "ports", tree.PathMatchList)] = checkPortRange
	o.Interpolate.TypeCastMapping = casts
}

func checkPortRange(entry string) (any, error) {
	var first, last int
	_, err := fmt.Sscanf(entry[strings.LastIndex(entry, ":")+1:], "%d-%d", &first, &last)
	if isRange := err == nil; isRange && last-first >= maxPortRange {
		return nil, fmt.Errorf("%q has more than %d ports: use network_mode: host", entry, maxPortRange)
	}
	return entry, nil
}
