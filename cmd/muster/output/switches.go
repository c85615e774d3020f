package output

import "github.com/spf13/pflag"

// ShortenSwitches makes the help show Boolean flags by their names alone. Package pflag would append "[=true|false]" to
// each one that has the method IsBoolFlag. Parsing does not depend on that method.
func ShortenSwitches(sets ...*pflag.FlagSet) {
	for _, set := range sets {
		set.VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() == "bool" {
				f.Value = struct{ pflag.Value }{f.Value}
			}
		})
	}
}
