package compose

import (
	"fmt"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

const oneService = "services: {web: {image: a}}\n"

func nestedLists(depth int) string {
	return oneService + "x-a: " + strings.Repeat("[", depth) + strings.Repeat("]", depth)
}

// chain formats n lines, each with its own number and that of the next.
func chain(n int, format string) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, format+"\n", i, i+1)
	}
	return text.String()
}

func TestNestingIsLimitedInEveryFile(t *testing.T) {
	deep := nestedLists(maxNesting + 1)
	aliases := "x-0: &a0 []\n" + chain(maxNesting, "x-%[2]d: &a%[2]d [*a%[1]d]")
	fileChain := func(format string) map[string]string {
		files := map[string]string{"compose.yaml": fmt.Sprintf(format, 0)}
		for i := range maxNesting + 1 {
			files[fmt.Sprint(i, ".yaml")] = fmt.Sprintf(format, i+1)
		}
		return files
	}
	for name, files := range map[string]map[string]string{
		"lists":           {"compose.yaml": deep},
		"second document": {"compose.yaml": oneService + "---\n" + deep},
		"override":        {"compose.yaml": oneService, "compose.override.yaml": deep},
		"aliases":         {"compose.yaml": oneService + aliases},
		"include":         {"compose.yaml": "include: [a/b.yaml]", "a/b.yaml": "include: [c.yaml]", "a/c.yaml": deep},
		"include with settings": {
			"compose.yaml": "include: [{path: [a.yaml], project_directory: b, env_file: vars}]", "vars": "NAME=c",
			"a.yaml": "include: ['${NAME}.yaml']", "b/c.yaml": deep,
		},
		"extends": {
			"compose.yaml": "services: {web: {extends: {file: a/b.yaml, service: web}}}",
			"a/b.yaml":     "services: {web: {extends: {file: c.yaml, service: web}}}", "a/c.yaml": deep,
		},
		"chain of includes": fileChain("include: [%d.yaml]"),
		"chain of extends":  fileChain("services: {web: {extends: {file: %d.yaml, service: web}}}"),
		"chain in one file": {"compose.yaml": "services:\n" + chain(maxNesting+1, "  s%d: {extends: s%d}")},
	} {
		if _, err := runConfig(t, files); !strings.Contains(fmt.Sprint(err), "nested more than 100 levels deep") {
			t.Errorf("%s: got %.300v, want an error that names the limit", name, err)
		}
	}
	if _, err := runConfig(t, map[string]string{"compose.yaml": nestedLists(maxNesting - 1)}); err != nil {
		t.Errorf("at the limit: %v", err)
	}
}

func TestStandardInputIsCheckedAndThenLoaded(t *testing.T) {
	deep := nestedLists(maxNesting + 1)
	for text, want := range map[string]string{deep: "<stdin>:2: nested more", oneService: "image: a"} {
		restore, err := replaceStdin([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		out, err := runConfig(t, map[string]string{".env": ""}, "-f", "-")
		restore()
		if got := fmt.Sprint(out, err); !strings.Contains(got, want) {
			t.Errorf("got %.300s, want %q", got, want)
		}
	}
}

func FuzzDocumentShape(f *testing.F) {
	f.Add(nestedLists(maxNesting + 1))
	f.Add("a: &a [*a, &b {<<: *b}]\nc: [*a, *b]")
	f.Fuzz(func(t *testing.T, text string) {
		var root yaml.Node
		if yaml.Unmarshal([]byte(text), &root) != nil {
			return
		}
		shape := documentShape{aliases: map[*yaml.Node]int{}, heights: map[*yaml.Node]int{}}
		if height, err := shape.measure(&root, 0); err == nil && height > maxNesting {
			t.Errorf("accepted %d levels", height)
		}
	})
}
