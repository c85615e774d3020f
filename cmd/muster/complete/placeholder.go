package complete

import (
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// meanings gives the meaning of a placeholder or a flag below a command, where it differs from the usual one. An empty
// meaning disables completion. The longest path applies.
var meanings = map[string]string{
	"config NAME": "CONFIG", "context NAME": "CONTEXT", "kubernetes NAME": "KUBERNETES", "secret NAME": "SECRET",
	"user NAME": "USER", "volume NAME": "VOLUME", "volume csi NAME": "CSI_VOLUME",
	"volume destroy ID": "VOLUME", "volume resize ID": "VOLUME",
	"task cp SOURCE": "FILE", "task cp DESTINATION": "FILE",
	"compose cp SOURCE": "FILE", "compose cp DESTINATION": "FILE", "node migrate PATH": "FILE",
	"network FROM": "NODE|SERVICE_NAME", "network TO": "NODE|SERVICE_NAME",

	// The object does not exist yet.
	"kubernetes create NAME": "", "user add NAME": "", "volume csi create NAME": "", "volume csi register NAME": "",
	// The file is in a sandbox.
	"job fetch FILE": "",

	"service run --config": "CONFIG",
	// These are roles of nodes and of users, and users of containers.
	"token --role": "", "user --role": "", "compose --user": "", "run --user": "",
	// These are pairs of a key and a secret.
	"volume csi --secret": "",
}

// flagMeanings holds the placeholders of the flags that are not named after them.
var flagMeanings = map[string]string{"key-secret": "SECRET", "near": "NODE", "to": "NODE", "config": "FILE", "key": "FILE"}

// meaningAt looks up a placeholder or a flag in meanings.
func meaningAt(c *cobra.Command, word string) (meaning string, found bool) {
	for ; c.HasParent(); c = c.Parent() {
		_, path, _ := strings.Cut(c.CommandPath(), " ")
		if meaning, found := meanings[path+" "+word]; found {
			return meaning, true
		}
	}
	return "", false
}

// argumentPlaceholder returns the placeholder of a position in a usage string such as "exec [-i] TASK -- CMD", or "".
// Alternatives are separated by |.
func argumentPlaceholder(c *cobra.Command, position int) string {
	words := strings.Fields(strings.ReplaceAll(c.Use, " | ", "|"))[1:]
	followsFlag := false
	for _, word := range words {
		word = strings.Trim(word, "[]")
		if word == "--" {
			break
		}

		name := strings.TrimRight(word, ".…")
		isRepeated := name != word
		isFlagValue := followsFlag && !isRepeated
		followsFlag = strings.HasPrefix(word, "--")
		if isFlagValue || strings.HasPrefix(word, "-") || word == "flags" {
			continue
		}

		if position > 0 && !isRepeated {
			position--
			continue
		}
		if meaning, found := meaningAt(c, name); found {
			return meaning
		}
		return name
	}
	return ""
}

var (
	mentionsFile      = regexp.MustCompile(`(?i)\b(file|archive)([ ,:;]|$)`)
	mentionsDirectory = regexp.MustCompile(`\bdirectory([ ,:;]|$)`)
)

// flagPlaceholder returns the placeholder of a flag's value, or "". It is the flag's name, as in --node NODE, or else
// FILE or DIR if the first clause of the help asks for one.
func flagPlaceholder(c *cobra.Command, f *pflag.Flag) string {
	if f.NoOptDefVal != "" {
		return ""
	}
	if meaning, found := meaningAt(c, "--"+f.Name); found {
		return meaning
	}
	if meaning, found := flagMeanings[f.Name]; found {
		return meaning
	}
	if name := strings.ToUpper(f.Name); name == "FILE" || name == "DIR" || sources[name].list != nil {
		return name
	}

	_, clause := pflag.UnquoteUsage(f)
	if end := strings.IndexAny(clause, ";("); end >= 0 {
		clause = clause[:end]
	}
	switch {
	case !strings.HasPrefix(f.Value.Type(), "string") && !strings.Contains(f.Usage, "`FILE`"):
		return ""
	case mentionsFile.MatchString(strings.ReplaceAll(clause, "file system", "")):
		return "FILE"
	case mentionsDirectory.MatchString(clause):
		return "DIR"
	}
	return ""
}
