package dockercli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// OtherCommands holds the advice for the commands of Docker Compose 2.40 that muster does not have.
var OtherCommands = map[string]string{
	"attach":  "use `muster task attach PROJECT/SERVICE`, or `muster compose logs --follow`",
	"bridge":  "use `muster compose config` to print muster's definitions",
	"commit":  "copy the files out with `muster compose cp`, and add them with `muster compose build`",
	"create":  "use `muster compose up --dry-run` to validate the project, and `muster compose up` to deploy it",
	"events":  "use `muster cluster events`",
	"export":  "use `muster compose cp SERVICE:PATH -`",
	"images":  "use `muster compose ps` or `muster image list`",
	"kill":    "use `muster compose stop -t 0`, or send a signal with `muster compose exec SERVICE kill -HUP 1`",
	"pause":   "use `muster compose stop`",
	"port":    "use `muster compose ps`",
	"publish": "keep the file in Git, and upload its images with `muster image push`",
	"push":    "use `muster compose build`, which pushes the images to the cluster",
	"rm":      "use `muster compose down SERVICE`",
	"scale":   "use `muster compose up --scale SERVICE=N`",
	"stats":   "use `muster service show PROJECT/SERVICE`; an admin can also use `muster cluster top`",
	"top":     "use `muster compose exec SERVICE ps`",
	"unpause": "use `muster compose start`",
	"version": "use `muster version`",
	"volumes": "use `muster volume list`",
	"wait":    "use `muster compose run SERVICE`, which exits with the container's exit code",
	"watch":   "run `muster compose up` after each change",
}

// otherFlags holds the advice for the flags that muster does not have. An empty command stands for all commands.
var otherFlags = []struct{ command, flags, advice string }{
	{"", "dry-run", "use `muster compose up --dry-run`; stop and down have the flag too"},
	{"", "all-resources compatibility parallel", "omit it"},
	{"up", "abort-on-container-exit abort-on-container-failure exit-code-from",
		"use `muster compose run SERVICE`, which exits with the container's exit code, and then `muster compose down`"},
	{"up", "attach attach-dependencies no-attach no-log-prefix timestamps menu", "use `muster compose logs --follow`"},
	{"up", "no-start", OtherCommands["create"]},
	{"up", "renew-anon-volumes V", "delete volumes with `muster compose down --volumes`"},
	{"up", "watch w", OtherCommands["watch"]},
	{"down", "rmi", "use `muster image rm`"},
	{"ps", "orphans", "name the services to list"},
	{"ls", "filter", "use `muster compose ps --project-name NAME`"},
	{"exec", "detach d", "use `muster compose run --detach` for a new container, or keep " +
		"`muster compose exec SERVICE COMMAND </dev/null &` running"},
	{"exec", "privileged", "set the service's key privileged"},
	{"run", "cap-add cap-drop env-from-file label l", "set the service's key in a second file, and add it with --file"},
	{"run", "name", "omit it: `muster compose ps --all` shows the generated name"},
	{"run", "publish", PublishAdvice},
	{"run", "use-aliases", "use `muster compose up`"},
	{"run", "volume v", "add it to the service's volumes, redirect standard input or output, or use `muster compose cp`"},
	{"run", "quiet q", "redirect standard output"},
	{"cp", "all", "use `muster task exec` for a one-off container"},
	{"pull", "policy", "omit it: `muster compose up` pulls missing images"},
	{"build", "builder check memory m print provenance sbom push",
		"build with Docker, and upload the image with `muster image push`"},
	{"config", "format", "use --output"},
	{"config", "environment hash images lock-image-digests models networks no-consistency no-env-resolution " +
		"no-interpolate no-normalize no-path-resolution profiles resolve-image-digests services variables volumes",
		"read the output of `muster compose config --output json`; Docker Compose's own config also needs no engine"},
}

// PublishAdvice names the equivalents of `run --publish`.
const PublishAdvice = "use --service-ports, or `muster task port-forward`"

// cosmeticFlags holds, by command, the Boolean flags that are accepted and have no effect.
var cosmeticFlags = map[string]string{
	"up": "no-color quiet-pull quiet-build", "run": "build quiet-pull quiet-build", "ps": "no-trunc",
	"logs": "no-color",
}

// AddEquivalents makes the command "compose" respond to the rest of Docker Compose's flags.
func AddEquivalents(compose *cobra.Command) {
	for _, name := range []string{"ansi", "progress"} {
		compose.PersistentFlags().String(name, "", "has no effect")
		compose.PersistentFlags().Lookup(name).Hidden = true
	}
	for _, c := range compose.Commands() {
		for flag := range strings.FieldsSeq(cosmeticFlags[c.Name()]) {
			name, short, _ := strings.Cut(flag, ",")
			c.Flags().BoolP(name, short, false, "has no effect")
			c.Flags().Lookup(name).Hidden = true
		}
	}
	compose.SetFlagErrorFunc(explainFlag)
}

func explainFlag(c *cobra.Command, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		for _, f := range otherFlags {
			applies := f.command == "" || f.command == c.Name()
			if applies && slices.Contains(strings.Fields(f.flags), unknown.GetSpecifiedName()) {
				return fmt.Errorf("%w: muster does not support it; %s", err, f.advice)
			}
		}
	}
	return fmt.Errorf("%w: see `%s --help`", err, c.CommandPath())
}
