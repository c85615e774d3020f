package validate

import (
	"strings"

	"muster/offers/mesos"
)

// UUID validates a UUID in binary form.
func UUID(b []byte) error {
	if len(b) != 16 {
		return mesos.Errorf("Invalid UUID: Expected 16 bytes, but received %d", len(b))
	}
	return nil
}

// maxID is the maximum length of an ID. IDs are used as file names.
const maxID = 255

// ID validates an ID chosen by a framework.
// Mesos: src/common/validation.cpp, validateID.
func ID(id string) error {
	switch {
	case id == "":
		return mesos.Error("ID must not be empty")
	case len(id) > maxID:
		return mesos.Errorf("ID must not be greater than %d characters", maxID)
	case id == "." || id == "..":
		return mesos.Errorf("'%s' is disallowed", id)
	case strings.ContainsFunc(id, func(r rune) bool { return r < 0x20 || r == 0x7f || r == '/' || r == '\\' }):
		return mesos.Errorf("'%s' contains invalid characters", id)
	}
	return nil
}
