package compose

import (
	"encoding/json"
	"slices"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/output"
	"muster/node/secrets/catalog"
)

// translation is the output of `muster compose config`.
type translation struct {
	Services []any    `json:"services" yaml:"services"`
	Jobs     []any    `json:"jobs,omitempty" yaml:"jobs,omitempty"`
	Secrets  []string `json:"secrets,omitempty" yaml:"secrets,omitempty"`
	Configs  []string `json:"configs,omitempty" yaml:"configs,omitempty"`
	Builds   []string `json:"builds,omitempty" yaml:"builds,omitempty"`
}

func configCommand(files *projectFiles) *cobra.Command {
	var quiet bool
	c := &cobra.Command{
		Use: "config", Short: "Print the definitions that a Compose file translates to", Args: cobra.NoArgs,
		Example: `  muster compose config
  muster compose -f production.yaml config --quiet`,
		Long: `Translates and validates the project without a cluster, and prints its services and jobs. Secrets, configs
and images to build are listed by name.`,
		RunE: func(c *cobra.Command, _ []string) error {
			in, err := files.load(c, nil)
			if err != nil {
				return err
			}
			project, err := translateProject(c, in)
			if err != nil || quiet {
				return err
			}
			printNotes(c, project)
			return showTranslation(c, project)
		},
	}
	c.Flags().BoolVarP(&quiet, "quiet", "q", false, "print only warnings and errors")
	output.AddFlag(c)
	return c
}

func showTranslation(c *cobra.Command, project *translate.Project) error {
	t := translation{Services: []any{}}
	for _, u := range project.Units {
		if u.Kind == translate.Service {
			t.Services = append(t.Services, plainNumbers(u.Definition))
		} else {
			t.Jobs = append(t.Jobs, plainNumbers(u.Definition))
		}
	}
	for _, item := range project.Items {
		if item.Kind == catalog.Secret {
			t.Secrets = append(t.Secrets, item.Name)
		} else {
			t.Configs = append(t.Configs, item.Name)
		}
	}
	for _, b := range project.Builds {
		t.Builds = append(t.Builds, b.Image)
	}
	return output.Show(c, t, func(out *output.Printer) {
		e := yaml.NewEncoder(out.W) // escapes control characters
		e.SetIndent(2)
		if out.Err = e.Encode(t); out.Err == nil {
			out.Err = e.Close()
		}
	})
}

// plainNumbers returns a copy of a JSON value without json.Number, which YAML would print as a string.
func plainNumbers(v any) any {
	switch v := v.(type) {
	case map[string]any:
		out := make(map[string]any, len(v))
		for key, value := range v {
			out[key] = plainNumbers(value)
		}
		return out
	case []any:
		out := slices.Clone(v)
		for i := range out {
			out[i] = plainNumbers(out[i])
		}
		return out
	case json.Number:
		if n, err := v.Int64(); err == nil {
			return n
		}
		if f, err := v.Float64(); err == nil {
			return f
		}
	}
	return v
}
