package job

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/deffile"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/document"
	"muster/node/frameworks/jobs"
)

func runCommand() *cobra.Command {
	c := cli.ServiceCommand("run FILE…", "Create or update jobs from files", cli.AtLeastOneArg("FILE"), applyFiles)
	deffile.AddFlags(c)
	cli.AddDryRunFlag(c)
	c.Long = `Creates the jobs that the files define, or updates them to match the files. A schedule that is no
longer in a job's file is removed. This command does not start a job. A job runs when its schedule is due,
after its dependencies, or with "muster job start".

A file contains one job or a list of jobs, in JSON or YAML. Use - to read standard input.
Unknown fields are rejected unless --allow-unknown-fields is given.`
	c.Example = `  muster job run - <<< '{"id": "backup",
    "run": {"cmd": "sh backup.sh", "cpus": 1, "mem": 128, "disk": 0},
    "schedules": [{"cron": "30 2 * * *", "timezone": "Europe/Berlin"}]}'`
	return c
}

var schema = document.SchemaOf(jobs.FileSchema.ExpectsString, jobs.FileSchema.UnknownFields)

// readDefinitions returns the jobs in files, ready to be sent. It also returns them with an error for unknown fields.
func readDefinitions(c *cobra.Command, files []string, home definition.Home) ([]deffile.Definition, error) {
	defs, err := deffile.Read(c, files, schema)
	if err != nil && !deffile.HasUnknownFields(err) {
		return nil, err
	}
	positions := map[string]string{}
	for _, def := range defs {
		home.ExpandJob(def.Fields)
		id, _ := def.Fields["id"].(string)
		if id == "" {
			return nil, errors.Join(err, fmt.Errorf("%s: the job has no id", def.Position()))
		}
		if first, ok := positions[id]; ok {
			duplicate := fmt.Errorf("%s: job %.255q is already defined at %s", def.Position("id"), id, first)
			return nil, errors.Join(err, duplicate)
		}
		positions[id] = def.Position("id")
		// --allow-unknown-fields permits unknown fields in the file, but the API would reject them.
		jobs.FileSchema.DeleteUnknownFields(def.Fields)
	}
	return defs, err
}

// appliedJob is the response to creating or updating a job.
type appliedJob struct {
	*jobs.Job
	Schedules []schedule `json:"schedules"`
	verb      string
}

func applyFiles(c *cobra.Command, nodes *client.Client, files []string) error {
	home, err := cli.Home(c.Context(), nodes)
	if err != nil {
		return err
	}
	defs, err := readDefinitions(c, files, home)
	if err != nil {
		noteRejections(c, nodes, defs)
		return err
	}
	if cli.IsDryRun(c) {
		return showPlan(c, nodes, defs)
	}

	var applied []appliedJob
	for _, def := range defs {
		j, err := applyJob(c, nodes, def)
		if err != nil {
			output.Notef(c, "%s: failed to apply job %s; %d of %d jobs were applied",
				def.Position(), def.Fields["id"], len(applied), len(defs))
			if isRejection(err) {
				noteRejections(c, nodes, defs[len(applied)+1:])
			}
			return err
		}
		applied = append(applied, j)
	}
	return output.Show(c, applied, func(p *output.Printer) {
		for _, j := range applied {
			if next := (job{Schedules: j.Schedules}).nextRun(); next != "-" {
				p.Line("job %s %s; next run: %s", j.ID, j.verb, next)
			} else {
				p.Line("job %s %s; `muster job start %s` runs it now", j.ID, j.verb, j.ID)
			}
		}
	})
}

func isRejection(err error) bool {
	return cli.HasStatus(err, http.StatusUnprocessableEntity, http.StatusForbidden)
}

// noteRejections prints the errors of jobs that are not applied, so that one attempt shows those of the whole file.
func noteRejections(c *cobra.Command, nodes *client.Client, defs []deffile.Definition) {
	for _, def := range defs {
		fields := maps.Clone(def.Fields)
		delete(fields, "dependencies") // they may name the jobs that were not applied
		err := nodes.SendJSON(c.Context(), http.MethodPost, planPath, fields, nil)
		if !isRejection(err) {
			continue
		}
		for line := range strings.SplitSeq(cli.DescribeError(cli.FormatAPIError(err), nodes).Error(), "\n") {
			output.Notef(c, "%s: %s", def.Position(), line)
		}
	}
}

func applyJob(c *cobra.Command, nodes *client.Client, def deffile.Definition) (appliedJob, error) {
	const path = "/v0/scheduled-jobs"
	j := appliedJob{Job: &jobs.Job{}, verb: "created"}
	if err := deffile.Check(c.Context(), nodes, def.Fields); err != nil {
		return j, err
	}
	conflict := nodes.SendJSON(c.Context(), http.MethodPost, path, def.Fields, &j)
	if !cli.HasStatus(conflict, http.StatusConflict) {
		return j, conflict
	}
	j.verb = "updated"
	id := def.Fields["id"].(string) // checked by readDefinitions
	err := nodes.SendJSON(c.Context(), http.MethodPut, path+"/"+url.PathEscape(id), def.Fields, &j)
	if cli.HasStatus(err, http.StatusNotFound) {
		return j, conflict // the conflict was not about the job's ID
	}
	return j, err
}
