package compose

import (
	"bytes"
	"fmt"
	"os"

	"go.yaml.in/yaml/v3"
)

// maxAliases limits the aliases of one anchor, because compose-go's search for cycles compares each with all others.
const maxAliases = 5000

// checkAliases applies maxAliases to the files that can be read twice. The loader reports all other errors.
func checkAliases(files []string) error {
	for _, file := range files {
		if !isRegularFile(file) {
			continue
		}
		text, _ := os.ReadFile(file)
		var root yaml.Node
		for d := yaml.NewDecoder(bytes.NewReader(text)); d.Decode(&root) == nil; {
			if alias := findExcessAlias(&root, map[*yaml.Node]int{}); alias != nil {
				return fmt.Errorf("%s:%d: the anchor %.40q has more than %d aliases", file, alias.Line, alias.Value, maxAliases)
			}
		}
	}
	return nil
}

// findExcessAlias returns the first alias beyond maxAliases, or nil. counts is keyed by the anchored node.
func findExcessAlias(n *yaml.Node, counts map[*yaml.Node]int) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		if counts[n.Alias]++; counts[n.Alias] > maxAliases {
			return n
		}
	}
	for _, child := range n.Content {
		if found := findExcessAlias(child, counts); found != nil {
			return found
		}
	}
	return nil
}
