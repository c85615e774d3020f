package translate

import (
	"fmt"

	"muster/offers/extension/composelabel"
)

// These values mark the units that this translation has produced. They are part of each container's definition and of
// each job's digest, so changing or omitting one would recreate the containers of all projects.
const (
	edition       = composelabel.CurrentEdition
	revision      = "3"
	revisionLabel = "muster.compose.revision"
)

// IsOutdated reports whether a deployed service or job lacks the marks of this translation. Its definition then
// differs even if the file has not changed.
func IsOutdated(labels map[string]string) bool {
	return labels[composelabel.Edition] != edition || labels[revisionLabel] != revision
}

func (s *service) addMarks() {
	s.labels[revisionLabel] = revision
	s.setContainerLabel(composelabel.Edition, edition)
}

// takeEdition validates the top-level x-muster, whose only field selects nothing.
func (t *translator) takeEdition() {
	fields := t.takeExtension("", t.Project.Extensions)
	for _, name := range sortedKeys(fields) {
		key, text := join(extensionKey, name), fmt.Sprint(fields[name]) // a variable yields a string
		switch {
		case name != "edition":
			t.fail(key, "unknown field: the top level has only edition")
		case text == "1":
			t.fail(key, "1 is no longer supported: remove this key, and run `muster compose up` again")
		case text != edition:
			t.fail(key, "got %.60q, expected %s", text, edition)
		}
	}
}
