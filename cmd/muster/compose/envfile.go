package compose

import (
	"fmt"
	"io"
	"strings"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/docker/cli/pkg/kvfile"
)

func init() { dotenv.RegisterFormat("raw", parseRawEnvFile) } // compose-go has no option for this

// parseRawEnvFile reads the format of `docker run --env-file`, which has neither quotes nor interpolation.
func parseRawEnvFile(r io.Reader, path string, into map[string]string, lookup func(string) (string, bool)) error {
	assignments, err := kvfile.ParseFromReader(r, lookup)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	for _, text := range assignments {
		name, value, _ := strings.Cut(text, "=")
		into[name] = value
	}
	return nil
}
