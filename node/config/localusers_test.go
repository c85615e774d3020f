package config

import (
	"strings"
	"testing"
)

func TestAPIUIDsMustBeNumbers(t *testing.T) {
	for text, valid := range map[string]bool{"0": true, "1000, 1001": true, "alice": false, ",": false, "-1": false} {
		_, err := Config{APIUIDs: text}.WithDefaults()
		if (err == nil) != valid || (err != nil && !strings.Contains(err.Error(), "api_uids")) {
			t.Errorf("%q: got %v", text, err)
		}
	}
}
