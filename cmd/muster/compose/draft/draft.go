package draft

import (
	"slices"

	composecli "github.com/compose-spec/compose-go/v2/cli"
	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

// IsProjectFile reports whether a file's name is one of the default names of a Compose file.
func IsProjectFile(name string) bool { return slices.Contains(composecli.DefaultFileNames, name) }

// Planner loads a project, and has the leader plan its release. It changes nothing.
type Planner func(*cobra.Command, *client.Client, Source) (*Release, error)

// Source is a project in a directory of `muster apply`.
type Source struct {
	Dir     string   // contains the Compose file
	Parent  string   // the group that contains the project, such as /team-a; "" selects the user's default
	Prune   bool     // remove the services and jobs that are no longer in the file, unless they have volumes
	Assumed []string // the configs that will be stored before the release, as config:NAME
}

// Release is what `muster compose up` would submit for a Source.
type Release struct {
	Project string // the qualified name
	IsNew   bool
	Differs bool // something is known to change; only a build shows whether an image does

	Units   []string                    // IDs of the file's services and jobs
	Configs []string                    // names of the file's own configs
	Changes []marathon.DefinitionChange // of services and jobs
	Removed []string                    // IDs of the services and jobs that the release removes
	Kept    []string                    // IDs of those that stay, although they are no longer in the file

	// Details and Print give the output of `up --dry-run`, as a JSON value and as text.
	Details any
	Print   func(*output.Printer)
	// Deploy is `up`, but writes nothing to standard output, and asks for no confirmation. It does nothing if the
	// project is ready and matches its files.
	Deploy func() error
}
