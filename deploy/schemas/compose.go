package main

import (
	"maps"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
)

// composeSchema describes each x-muster in a Compose file, and allows any other key. It can therefore be combined with
// the schema of the Compose specification.
func composeSchema(services, jobFields *descriptions) *schema {
	app := convert(definition.ShapeOf("app"), "", services).Properties
	delete(app, "id")
	app["standby"] = &schema{
		Description: app["standby"].Description + " `true` selects the default settings.",
		AnyOf:       []*schema{app["standby"], {Enum: []any{true, false, "true", "false"}}},
	}

	run := convert(jobs.FileSchema.Shape().Fields["run"], "run", jobFields)
	removeServiceVolumes(run)
	job := run.Properties
	for _, name := range []string{"labels", "pools", "standby"} {
		job[name] = app[name]
	}
	job["schedule"] = &schema{Type: textTypes, Description: "Cron expression. It makes the service a scheduled job."}
	job["timezone"] = &schema{Type: textTypes, Description: "Time zone of `schedule`, such as `Europe/Oslo`. Default: UTC."}

	// An entry of services can be a job because of another entry's depends_on, so it may have the fields of both.
	service := maps.Clone(job)
	maps.Copy(service, app)

	scope := enumOf([]string{"instance", "shared", "node"})
	scope.Description = "Whether each replica has its own copy of the volume, all users share one, or each node has one."
	volume := map[string]*schema{
		"scope":   scope,
		"size":    {Type: []string{"string", "integer"}, Description: "Size for the scope `instance`, such as `20g`. A number is in MiB. Default: 1g."},
		"standby": app["standby"],
		"backup":  app["backup"],
	}
	port := map[string]*schema{
		"endPort": {Type: []string{"integer"}, Description: "Last port of a range that starts at `published`."},
		"nodes": {
			Enum:        []any{"all", "pools", "instances"},
			Description: "The nodes that open the port. Default: those on which the service may run.",
		},
	}
	project := map[string]*schema{
		"edition": {Enum: []any{2, "2"}, Description: "Has no effect, because all projects have edition 2."},
	}

	file := withExtension("muster's settings for the project.", project)
	file.Title = "x-muster in a Compose file"
	file.Properties["services"] = mapOf(withExtension("Fields of a muster service, or of a job's `run`.", service))
	file.Properties["jobs"] = mapOf(withExtension("Fields of a muster job's `run`.", job))
	file.Properties["volumes"] = mapOf(withExtension("How muster stores the volume.", volume))
	file.Properties["services"].AdditionalProperties.(*schema).Properties["ports"] = &schema{
		Items: withExtension("muster's settings for the port.", port),
	}
	allowVariables(file)
	return file
}

func withExtension(description string, fields map[string]*schema) *schema {
	extension := closedObject(fields)
	extension.Description = description
	return &schema{Properties: map[string]*schema{"x-muster": extension}}
}

func mapOf(value *schema) *schema { return &schema{AdditionalProperties: value} }

// allowVariables lets each enumeration below s be a string with a variable, which Compose interpolates.
func allowVariables(s *schema) {
	if s == nil {
		return
	}
	if s.Enum != nil {
		s.AnyOf = []*schema{{Enum: s.Enum}, {Type: []string{"string"}, Pattern: `\$`}}
		s.Enum = nil
		return
	}
	if len(s.AnyOf) == 2 && s.AnyOf[1].Pattern != "" {
		return // a schema that is used in several places
	}

	for _, property := range s.Properties {
		allowVariables(property)
	}
	for _, alternative := range s.AnyOf {
		allowVariables(alternative)
	}
	allowVariables(s.Items)
	if value, ok := s.AdditionalProperties.(*schema); ok {
		allowVariables(value)
	}
}
