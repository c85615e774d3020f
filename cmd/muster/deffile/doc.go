// Package deffile reads the JSON and YAML files that users write: service definitions, job
// definitions and settings. Values arrive as they were typed, and errors name the file and line.
//
// JSON is parsed as JSON, not as a subset of YAML. A scalar keeps its text wherever the caller
// expects a string, so 1.10 does not become 1.1. Numbers are returned as json.Number and are never
// rounded. Both a file and its expansion by YAML aliases are limited to MaxSize.
package deffile
