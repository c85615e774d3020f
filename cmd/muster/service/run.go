package service

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"muster/cmd/muster/ask"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/offers/mesos"
)

func runCommand() *cobra.Command {
	var inTurn bool
	c := changing(command("run FILE…", "Run what files define, and wait until it does", ask.Some("FILE"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		list, err := definitions(c.InOrStdin(), args)
		if err != nil {
			return err
		}
		limit, err := c.Flags().GetDuration("undo-after")
		if err != nil {
			return err
		}
		undo := url.Values{"undoAfterSeconds": {fmt.Sprint(limit.Seconds())}}
		if !inTurn {
			return change(c, nodes, http.MethodPut, "/v2/apps", list, undo)
		}
		for _, one := range list {
			if err := change(c, nodes, http.MethodPut, "/v2/apps", []any{one}, undo); err != nil {
				return err
			}
		}
		return nil
	}))
	c.Flags().BoolVar(&inTurn, "in-turn", false, "change one service after the other, as they stand in the files, each when the one before works")
	c.MarkFlagsMutuallyExclusive("in-turn", "detach")
	c.Flags().Duration("undo-after", 0, "change back what does not run by then, as 5m (default: never)")
	c.Long = `Runs the services that files define, or changes them to what the files say. A file holds one definition or a list,
in JSON or YAML, of services, pods, or groups with all that is in them; - is the standard input. What differs from the present definition is rolled out; what does
not is left alone.`
	c.Example = `  muster service run web.yaml
  muster service run --in-turn brokers.yaml
  muster service run - <<< '{"id": "/web", "cmd": "python3 -m http.server $PORT", "instances": 3}'`
	return c
}

func planCommand() *cobra.Command {
	return command("plan FILE…", "Show what `muster service run` would do", ask.Some("FILE"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		list, err := definitions(c.InOrStdin(), args)
		if err != nil {
			return err
		}
		var plan struct{ Steps []marathon.Step }
		if err := nodes.SendJSON(c.Context(), http.MethodPut, "/v2/apps?dryRun=true&partialUpdate=false", list, &plan); err != nil {
			return err
		}
		return output.Show(c, plan, func(out *output.Printer) {
			if len(plan.Steps) == 0 {
				out.Line("no instance has to be started or ended")
			}
			for n, step := range plan.Steps {
				for _, a := range step.Actions {
					action := strings.TrimSuffix(strings.TrimSuffix(a.Action, "Application"), "Pod")
					out.Line("%d. %s %s", n+1, strings.ToLower(action), a.App+a.Pod)
				}
			}
		})
	})
}

// escapes are those of backslashes, and of characters beyond the first 65,536 in JSON.
var escapes = regexp.MustCompile(`\\\\|\\u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2}`)

// unescaped is what an escape of two halves stands for.
func unescaped(escape []byte) []byte {
	var text string
	if len(escape) != len(`\ud83d\ude00`) || json.Unmarshal([]byte(`"`+string(escape)+`"`), &text) != nil {
		return escape
	}
	return []byte(text)
}

// definitions reads what files define.
func definitions(stdin io.Reader, files []string) ([]any, error) {
	var all []any
	for _, name := range files {
		text, err := os.ReadFile(name)
		if name == "-" {
			text, err = io.ReadAll(stdin)
		}
		if err != nil {
			return nil, err
		}
		text = mesos.Text(text)
		if json.Valid(text) { // it is YAML, but for characters that are escaped by halves
			text = escapes.ReplaceAllFunc(text, unescaped)
		}
		d := yaml.NewDecoder(bytes.NewReader(text))
		for {
			var one any
			err := d.Decode(&one)
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			switch one := one.(type) {
			case []any:
				all = append(all, one...)
			case map[string]any:
				all = append(all, one)
			case nil:
			default:
				return nil, fmt.Errorf("%s: expecting a definition or a list of them", name)
			}
		}
	}
	if len(all) == 0 {
		return nil, errors.New("nothing is defined there")
	}
	return all, nil
}
