package certs

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func TestSecretOfManyHostsDoesNotInflateTheBundle(t *testing.T) {
	b := Bundle{Thumbprint: "t", PEM: map[string]string{}, Passwords: map[string]string{"/users": "hashes"}}
	text := strings.Repeat("x", 32<<10)
	for i := range 500 {
		b.PEM[fmt.Sprint(secretKeys, i, ".test")] = text
	}
	data, err := json.Marshal(b)
	if err != nil || len(data) > 2*maxRepeatedBytes {
		t.Fatalf("got %d bytes, %v", len(data), err)
	}

	var decoded Bundle
	if err := json.Unmarshal(data, &decoded); err != nil || !reflect.DeepEqual(decoded, b) {
		t.Errorf("the decoded bundle differs: %v", err)
	}
}
